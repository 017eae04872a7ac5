# Suffrage writes this file, and overwrites your edits. Change your own settings instead.
server: []
cluster-init: false

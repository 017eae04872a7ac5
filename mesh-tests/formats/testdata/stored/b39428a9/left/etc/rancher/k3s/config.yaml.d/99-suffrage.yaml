# Suffrage writes this file, and overwrites your edits. Change your own settings instead.
server: https://192.0.2.1:6443
cluster-init: false

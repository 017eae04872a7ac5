# Suffrage carried these settings from the other servers. It takes one out when you change it in your
# own settings. You may also delete it here. Suffrage removes this file when the host loses its vote.
cluster-cidr: 10.52.0.0/16
cluster-domain: servers.example

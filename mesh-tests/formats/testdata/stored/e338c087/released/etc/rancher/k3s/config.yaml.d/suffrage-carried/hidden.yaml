# These settings came from the other servers with this host's vote. Your own settings hid them when Suffrage left.
# K3s ignores this file. If your settings lose one of these keys, copy it to config.yaml.
cluster-domain: servers.example

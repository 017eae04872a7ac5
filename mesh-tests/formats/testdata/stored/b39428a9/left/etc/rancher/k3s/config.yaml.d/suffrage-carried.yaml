# Suffrage carried these settings from the other servers. It hides one while your own settings have a
# newer value. To drop one, delete its lines here. Suffrage removes this file when the host loses its vote.
token-file: /var/lib/rancher/k3s/server/token

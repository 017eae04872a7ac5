set -e
flags="--node-ip {{ address }} --kubelet-arg max-pods=$MAX_PODS"
flags="$flags {{ '--cluster-init' if inventory_hostname == groups.laptops[0] else '--server ' + first_server }}"
if [ "$1" = agent ]; then
  exec /bin/k3s agent $flags
fi
mkdir -p /etc/rancher/k3s
echo 'disable-agent: true' >/etc/rancher/k3s/config.yaml # the stand-in has no kubelet
exec /bin/k3s server $flags

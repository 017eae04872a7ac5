# A new K3s server with Suffrage beside it. docs/2-install/docker.md explains it.
# If your server runs already, keep your own file, and use 'suffrage container setup'.
services:
  k3s:
    image: rancher/k3s:${K3S_VERSION:?set it in .env, for example to v1.36.3-k3s1}
    # Suffrage: the name of the host. If the Node exists already, this must be its name.
    hostname: ${NODE_NAME:?set it in .env}
    # K3S_FLAGS has --cluster-init on the first server.
    # The command stays "server" when the vote moves away.
    command: server --node-ip ${NODE_IP:?set it in .env} ${K3S_FLAGS:-}
    environment:
      K3S_TOKEN: ${K3S_TOKEN:?set it in .env}
      # https://ADDRESS:6443 on all servers but the first.
      K3S_URL: ${K3S_URL:-}
    # Remove this line if Tailscale runs in this container.
    network_mode: host
    privileged: true
    restart: always
    tmpfs: [/run, /var/run]
    # Suffrage: its entry point reads the fence before each start of K3s.
    entrypoint: [/opt/suffrage/suffrage, container, k3s, /bin/k3s]
    init: true
    stop_grace_period: 1m
    depends_on:
      install: {condition: service_completed_successfully}
    volumes:
      - k3s-data:/var/lib/rancher/k3s
      # Suffrage: all of these.
      - k3s-settings:/etc/rancher
      - program:/opt/suffrage:ro
      - settings:/etc/suffrage
      - data:/var/lib/suffrage
      # If Tailscale runs outside this container, mount its folder instead: /var/run/tailscale:/var/run/tailscale
      # Then set RuntimeDirectoryPreserve=yes in tailscaled.service, or its restart replaces that folder.
      - tailscale:/var/run/tailscale

  # Suffrage: copies the entry point into its volume, and exits.
  install:
    image: localhost/suffrage
    pull_policy: never
    command: container install /opt/suffrage
    network_mode: none
    volumes:
      - program:/opt/suffrage

  # Suffrage: the agent, the controller and, on one host, the certificate authority.
  suffrage:
    image: localhost/suffrage
    pull_policy: never
    hostname: ${NODE_NAME}
    # If Tailscale runs in K3s's container, replace this line with the next one. Suffrage then enters
    # that container's network by itself. With service:k3s, Docker may not start it after a boot.
    network_mode: host
    # cap_add: [SYS_ADMIN]
    cap_drop: [ALL]
    restart: always
    security_opt: [no-new-privileges]
    working_dir: /backups
    volumes_from: [k3s]
    volumes:
      # The keys of the certificate authority are not in K3s's container.
      - keys:/var/lib
      # A folder, because 'docker compose down --volumes' deletes named volumes.
      - ./suffrage/backups:/backups

volumes:
  k3s-data:
  k3s-settings:
  program:
  settings:
  data:
  tailscale:
  keys:

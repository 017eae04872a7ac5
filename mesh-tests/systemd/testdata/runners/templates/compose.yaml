x-k3s: &k3s
  image: rancher/k3s:test
  hostname: {{ inventory_hostname }}
  entrypoint: [/bin/sh, /entry.sh]
  restart: always
  tmpfs: [/run, /var/run]
  environment: {K3S_TOKEN: "${K3S_TOKEN}", MAX_PODS: "${MAX_PODS}"}
  networks:
    mesh: {ipv4_address: {{ address }}}

services:
{% for role in ["server", "agent"] %}
  {{ role }}:
    <<: *k3s
    profiles: [{{ role }}]
    command: {{ role }}
    volumes:
      - {{ role }}-data:/var/lib/rancher/k3s
      - {{ role }}-settings:/etc/rancher
      - ./entry.sh:/entry.sh:ro
      - ./cgroup:/sys/fs/cgroup:ro
      - {{ programs }}:{{ programs }}:ro
{% endfor %}

volumes: {server-data: {}, server-settings: {}, agent-data: {}, agent-settings: {}}
networks:
  mesh: {external: true}

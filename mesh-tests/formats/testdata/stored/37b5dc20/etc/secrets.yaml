heartbeat_url: https://ping.example/own
notify:
    - ntfy://ntfy.example/own

server: {{ first_server }}
token: secret
node-ip: {{ address }}
kubelet-arg: [max-pods={{ max_pods }}]
{% if item == "server" %}
disable-agent: true # the stand-in has no kubelet
{% endif %}

host: h1
flavour: k3s

hosts:
  - name: "h1"
    address: "192.0.2.1"
    fingerprint: SHA256:3hx/Vq0QiR5CnF0COxqndHg2vThbKFDt9AH8/wB1oZs

host: h1
log:
  format: json
  level: debug

token: secret

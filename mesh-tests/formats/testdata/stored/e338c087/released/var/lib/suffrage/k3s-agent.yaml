# Written by Suffrage whenever K3s's agent starts. Change your own settings instead.
server:
    - https://192.0.2.1:6443
token:
    - secret

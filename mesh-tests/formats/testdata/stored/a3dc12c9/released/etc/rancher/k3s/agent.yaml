# Written when this host left Suffrage's fleet. K3s's agent needs it. You may change it.
server:
    - https://192.0.2.1:6443
token:
    - secret

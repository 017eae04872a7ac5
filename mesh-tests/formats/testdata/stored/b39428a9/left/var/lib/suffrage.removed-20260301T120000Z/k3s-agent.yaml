# Written by Suffrage whenever K3s's agent starts. Change your own settings instead.
token:
    - secret

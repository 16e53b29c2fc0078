name: hardened
services:
  db:
    image: postgres:15
    environment: {POSTGRES_PASSWORD: secret}
    volumes: [rows:/var/lib/postgresql/data]
    security_opt: [no-new-privileges]
    init: true
    stop_grace_period: 2m
volumes:
  rows:

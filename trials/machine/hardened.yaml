name: hardened
services:
  proxy:
    image: page:1
    command: sh -c 'httpd -p 81; exec httpd -f -p 80'
    networks: [front]
  app:
    image: postgres:15
    command: sleep infinity
    init: true
    environment: {PGPASSWORD: secret}
    networks: [front, back]
  db:
    image: postgres:15
    user: postgres
    environment: {POSTGRES_PASSWORD: secret}
    volumes: [rows:/var/lib/postgresql/data]
    read_only: true
    tmpfs: ["/run/postgresql:mode=1777"]
    cap_drop: [ALL]
    security_opt: [no-new-privileges]
    init: true
    stop_grace_period: 2m
    networks: [back]
volumes:
  rows:
networks:
  front:
  back: {internal: true}

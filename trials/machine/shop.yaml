# The profile comes with a second `up`, which adds its services to the running app.
name: shop
services:
  web:
    image: nginx:stable
    ports: ["80:80"]
    mem_limit: 128m
  db:
    profiles: [rows]
    image: postgres:15
    environment: {POSTGRES_PASSWORD: secret}
    volumes: [rows:/var/lib/postgresql/data]
    mem_limit: 512m
    stop_grace_period: 1m
    healthcheck: {test: pg_isready -h 127.0.0.1 -U postgres, interval: 300s, start_interval: 15s, start_period: 600s}
  app:  # it needs a minute to save, and its database for that
    profiles: [rows]
    image: postgres:15
    command:
      - bash
      - -c
      - trap 'sleep 60; psql -c "insert into saves default values"; exit' USR1; sleep infinity & wait
    stop_signal: SIGUSR1
    stop_grace_period: 3m
    environment: {PGHOST: db, PGUSER: postgres, PGPASSWORD: secret}
    depends_on: {db: {condition: service_healthy}}
    mem_limit: 256m
volumes:
  rows:

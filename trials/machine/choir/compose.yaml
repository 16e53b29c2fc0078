# No service has a limit, and the image of web is in no registry.
services:
  web:
    build: .
    ports: ["8000:8000"]
    environment: {PGHOST: db, PGUSER: postgres, PGPASSWORD: secret}
    depends_on: [db, cache]
  db:
    image: postgres:15
    environment: {POSTGRES_PASSWORD: secret}
    volumes: [rows:/var/lib/postgresql/data]
    stop_grace_period: 1m
  cache:
    image: redis:7
    volumes: [queue:/data]
volumes:
  queue:
  rows:

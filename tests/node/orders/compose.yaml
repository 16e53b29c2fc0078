name: guestbook
services:
  web:
    image: nginx:stable
    mem_limit: 128m
    volumes: [./site.conf:/etc/nginx/conf.d/default.conf:ro]
    depends_on:
      app: {condition: service_healthy}
  app:
    image: example/guestbook:1
    mem_limit: 256m
    environment: &database
      PGHOST: db
      PGUSER: postgres
      PGPASSWORD: ${PASSWORD}
      REDIS_HOST: cache
    volumes: [files:/data]
    healthcheck:
      test: [CMD, bash, -c, ": < /dev/tcp/127.0.0.1/8000"]
      interval: 1s
      start_period: 1m
    depends_on:
      migrate: {condition: service_completed_successfully}
      cache: {condition: service_started}
  migrate:
    image: example/guestbook:1
    mem_limit: 256m
    command: migrate
    environment: *database
    depends_on:
      db: {condition: service_healthy}
  db:
    image: postgres:15
    mem_limit: 512m
    environment:
      POSTGRES_PASSWORD: ${PASSWORD}
    volumes: [rows:/var/lib/postgresql/data]
    healthcheck:
      test: pg_isready -h 127.0.0.1 -U postgres
      interval: 1s
      start_period: 5m
  cache:
    image: redis:7
    mem_limit: 128m
    command: redis-server --appendonly yes
    volumes: [counts:/data]
volumes:
  files:
  rows:
  counts:
x-workloadmanager:
  volume_size: {rows: 1GiB, counts: 1GiB}

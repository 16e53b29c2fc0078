# nginx before an application with PostgreSQL, Redis and a migration: five containers on two cores.
description: guestbook
expiration_reservation: 30 days
volumes:
  - {name: rows, size: 1 GiB}
  - {name: counters, size: 1 GiB}
  - {name: uploads, size: 1 GiB}
containers:
  - name: web
    flist: nginx:stable
    capacity: {cpu: 0.25, memory: 128 MiB}
    files:
      /etc/nginx/conf.d/default.conf: ./site.conf
    depends_on: {app: service_healthy}
  - name: app
    flist: example/guestbook:1
    capacity: {cpu: 0.5, memory: 256 MiB}
    environment: {PGHOST: db, PGUSER: postgres, REDIS_HOST: cache}
    secret_environment:
      PGPASSWORD: ${PASSWORD}
    volumes:
      - {volume_id: uploads, mountpoint: /data}
    depends_on: {migrate: service_completed_successfully, cache: service_started}
  - name: migrate
    flist: example/guestbook:1
    command: migrate
    restart: "no"
    capacity: {cpu: 0.25, memory: 256 MiB}
    environment: {PGHOST: db, PGUSER: postgres}
    secret_environment:
      PGPASSWORD: ${PASSWORD}
    depends_on: {db: service_healthy}
  - name: db
    flist: postgres:15
    command: -c max_connections=50
    capacity: {cpu: 0.5, memory: 512 MiB}
    secret_environment:
      POSTGRES_PASSWORD: ${PASSWORD}
    volumes:
      - {volume_id: rows, mountpoint: /var/lib/postgresql/data}
    healthcheck: pg_isready --host 127.0.0.1
  - name: cache
    flist: redis:7
    command: --appendonly yes --appendfsync always
    capacity: {cpu: 0.25, memory: 128 MiB}
    volumes:
      - {volume_id: counters, mountpoint: /data}

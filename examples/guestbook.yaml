# nginx before an app with PostgreSQL, Redis and a migration, on two cores. docs/reference/order-files.md explains it.
#   export DB_PASSWORD=$(openssl rand -hex 16)
#   workloadmanager reservation register guestbook.yaml --sign-with alice --wait
expiration_reservation: 30 days

containers:
  - name: web
    flist: nginx:1.27
    capacity: {cpu: 0.25, memory: 128 MiB}
    files:
      /etc/nginx/conf.d/default.conf: ./guestbook.conf
    depends_on:
      app: service_healthy

  - name: app
    flist: example/guestbook:1  # your own image
    capacity: {cpu: 0.5, memory: 256 MiB}
    environment:
      REDIS_HOST: cache
    secret_environment: &database
      DATABASE_URL: postgres://postgres:${DB_PASSWORD}@db/postgres
    depends_on:
      migrate: service_completed_successfully
      cache: service_started

  - name: migrate
    flist: example/guestbook:1
    capacity: {cpu: 0.25, memory: 256 MiB}
    command: migrate
    restart: no
    secret_environment: *database
    depends_on:
      db: service_healthy

  - name: db
    flist: postgres:15
    capacity: {cpu: 0.5, memory: 512 MiB}
    command: -c max_connections=50
    shm_size: 128m
    secret_environment:
      POSTGRES_PASSWORD: ${DB_PASSWORD}
    volumes: [db-data:/var/lib/postgresql/data]  # from postgres:18 on: /var/lib/postgresql
    healthcheck:
      test: pg_isready -h 127.0.0.1 -U postgres
      interval: 5s
      start_period: 1m

  - name: cache
    flist: redis:7
    capacity: {cpu: 0.25, memory: 128 MiB}
    command: redis-server --appendonly yes
    volumes: [cache-data:/data]

volumes:
  - {name: db-data, size: 2 GiB}
  - {name: cache-data, size: 1 GiB}

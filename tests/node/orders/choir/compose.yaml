name: choir
services:
  web:
    image: wordpress:6
    mem_limit: 512m
    ports: ["8080:80"]
    environment:
      WORDPRESS_DB_HOST: db
      WORDPRESS_DB_USER: blog
      WORDPRESS_DB_NAME: blog
      WORDPRESS_DB_PASSWORD: ${PASSWORD}
    volumes: [site:/var/www/html]
    cpus: 0.75
    depends_on:
      db: {condition: service_healthy}
  db:
    image: mariadb:10
    mem_limit: 512m
    environment:
      MARIADB_USER: blog
      MARIADB_DATABASE: blog
      MARIADB_PASSWORD: ${PASSWORD}
      MARIADB_ROOT_PASSWORD: ${PASSWORD}
    volumes: [rows:/var/lib/mysql]
    cpus: 0.5
    healthcheck:
      test: mariadb-admin --host 127.0.0.1 ping
      interval: 2s
      start_period: 5m
volumes:
  site:
  rows:
x-workloadmanager:
  volume_size: {site: 1GiB, rows: 1GiB}

description: blog
expiration_reservation: 30 days
volumes:
  - {name: rows, size: 1 GiB}
  - {name: site, size: 1 GiB}
containers:
  - name: web
    flist: wordpress:6
    capacity: {cpu: 1, memory: 512 MiB}
    environment: {WORDPRESS_DB_HOST: db, WORDPRESS_DB_USER: blog, WORDPRESS_DB_NAME: blog}
    secret_environment:
      WORDPRESS_DB_PASSWORD: ${PASSWORD}
    volumes:
      - {volume_id: site, mountpoint: /var/www/html}
    depends_on: {db: service_healthy}
  - name: db
    flist: mariadb:10
    capacity: {cpu: 1, memory: 512 MiB}
    environment: {MARIADB_USER: blog, MARIADB_DATABASE: blog}
    secret_environment:
      MARIADB_PASSWORD: ${PASSWORD}
      MARIADB_ROOT_PASSWORD: ${PASSWORD}
    volumes:
      - {volume_id: rows, mountpoint: /var/lib/mysql}
    healthcheck:
      test: mariadb-admin --host 127.0.0.1 ping
      interval: 5s
      start_period: 2m

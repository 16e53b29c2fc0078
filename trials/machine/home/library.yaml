services:
  web:
    image: example/home:1
    command: busybox httpd -f -p 8000 -h /data/films
    init: true
    user: "1000:1000"
    group_add: ["1500"]
    environment: {PGHOST: db, PGUSER: postgres, PGPASSWORD: secret-of-the-house}
    volumes: ["/srv/media:/data"]
    networks: [default, backend]
  thumbnails:
    image: example/home:1
    command: sleep infinity
    init: true
networks:
  backend: {external: true}

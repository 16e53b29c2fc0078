services:
  web:
    image: busybox:1
    command: sh -c 'test -s /pages/index.html || echo $NAME | tee /pages/index.html /files/name; exec httpd -f -h /pages'
    init: true
    healthcheck: {test: echo healthy > /dev/stderr}  # as nginx -t opens it
    volumes: [pages:/pages, files:/files]
volumes:
  pages:
  files:

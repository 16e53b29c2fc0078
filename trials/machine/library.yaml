services:
  web:
    image: page:1
    command: httpd -f -p 8000 -h /books
    init: true
    user: "1000"
    ports: ["8080:8000"]
    volumes: [/srv/media/books:/books]

services:
  db:
    image: postgres:15
    environment: {POSTGRES_PASSWORD: secret-of-the-house}
    volumes: ["rows:/var/lib/postgresql/data"]
    networks: [backend]
volumes:
  rows:
networks:
  backend: {name: backend}

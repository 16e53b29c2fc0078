services:
  control:
    image: example/home:1
    command: sleep infinity
    init: true
    environment: {PGHOST: db, PGUSER: postgres, PGPASSWORD: secret-of-the-house}
    networks: [backend, broker_default]
networks:
  backend: {external: true}
  broker_default: {external: true}

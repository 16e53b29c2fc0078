name: limited
services:
  web:
    image: page:1
    volumes: [files:/files]
    mem_limit: 128m
    cpus: 1
  eats:
    profiles: [hungry]
    image: page:1
    command: tail /dev/zero
    restart: "no"
    mem_limit: 64m
volumes:
  files:

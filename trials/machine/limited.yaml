name: limited
services:
  web:
    image: busybox:1
    volumes: [files:/files]
    mem_limit: 128m
    cpus: 1
  eats:
    profiles: [hungry]
    image: busybox:1
    command: tail /dev/zero
    restart: "no"
    mem_limit: 64m
volumes:
  files:

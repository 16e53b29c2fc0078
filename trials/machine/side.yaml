name: side
services:
  talks:
    image: busybox:1
    command: sleep 1d
    user: baker
    mem_limit: 64m
    cpus: 0.1
    healthcheck: {test: echo one > /dev/stdout && echo two > /dev/stderr, interval: 300s, start_interval: 10s, retries: 1}
  eats:
    image: busybox:1
    command: tail /dev/zero
    restart: "no"
    mem_limit: 64m
    cpus: 0.1
    depends_on: {talks: {condition: service_healthy}}

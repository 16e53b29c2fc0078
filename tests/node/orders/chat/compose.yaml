services:
  web:
    image: example/echo:1
    mem_limit: 128m
    cpus: 0.5

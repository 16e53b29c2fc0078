services:
  transmission:
    image: example/home:1
    command: transmission-daemon --foreground --config-dir /config --download-dir /data/downloads --allowed *.*.*.* --no-portmap --no-dht
    user: "1000:1000"
    ports: ["9091:9091"]
    volumes: ["config:/config", "/srv/media:/data"]
volumes:
  config:

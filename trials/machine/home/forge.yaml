services:
  git:
    image: example/home:1
    command: /usr/sbin/sshd -D -e
    ports: ["222:22"]
    volumes: ["repositories:/home/git"]
  dns:
    image: example/home:1
    command: dnsmasq --keep-in-foreground --log-facility=- --address=/printer.home/192.168.1.9
    ports: ["53:53/tcp", "53:53/udp"]
volumes:
  repositories:

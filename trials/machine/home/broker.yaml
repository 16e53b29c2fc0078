services:
  mosquitto:
    image: example/home:1
    command: mosquitto -c /etc/mosquitto/mosquitto.conf
    ports: ["1883:1883"]
    volumes: ["messages:/var/lib/mosquitto"]
volumes:
  messages:

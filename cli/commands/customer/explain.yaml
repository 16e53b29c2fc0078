customer_tid: alice
expiration_reservation: 30 days

signing_request_provision:
  signers: [alice, bob]
  quorum_min: 1

signing_request_delete:
  signers: [alice, bob]
  quorum_min: 1

volumes:
  - node_id: node-1
    size: 10 GiB

zdbs:
  - node_id: node-1
    size: 10 GiB
    mode: user

kubernetes:
  - node_id: node-1
    size: 1
    ssh_keys:
      - github:alice

containers:
  - node_id: node-1
    name: web
    flist: nginx:1.27
    command: [nginx, -g, daemon off;]
    tmpfs: [/run]
    healthcheck:
      test: test -e /run/nginx.pid
      interval: 10s
    environment:
      GREETING: Hello
    capacity:
      cpu: 2
      memory: 4 GiB
    volumes:
      - mountpoint: /data

    network_connection:
      - network_id: inside
        ipaddress: 10.10.10.2

    stats_aggregator:
      - addr: stats.example.org
        port: 6379

networks:
  - name: inside
    network_resources:
      - node_id: node-1
        wireguard_listen_port: 6001

        peers:
          - public_key: J6FrOXIkKVLnkOVrL9RxBXkCYdtu9eJIZBjL2qNTaV0=
            allowed_iprange: [10.10.20.0/24]
            endpoint: 192.0.2.1:6001

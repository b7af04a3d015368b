# Three nodes on one machine, each with its own volume; clients on 127.0.0.1:7070, 7080 and 7090.
#
#   docker/build && docker-compose -f docker/compose.yml up -d
#   docker-compose -f docker/compose.yml exec node1 /roost send --as alice --to bob hello
#   docker-compose -f docker/compose.yml exec node3 /roost tail --as bob
#
# `keys` runs once and creates the cluster's shared keys: its certificate authority (CA) and its token key.

x-node: &node
  image: ${ROOST_IMAGE:-roost:latest}
  restart: unless-stopped
  stop_grace_period: 20s
  depends_on:
    keys:
      condition: service_completed_successfully
  healthcheck:
    test: ["CMD", "/roost", "health"]
    interval: 5s
    timeout: 5s
    retries: 6
    start_period: 20s

x-environment: &environment
  ROOST_KEYS: /keys
  ROOST_PEERS: 1=node1:7071,2=node2:7071,3=node3:7071

services:
  keys:
    image: ${ROOST_IMAGE:-roost:latest}
    command: ["keys", "init", "--out", "/keys"]
    restart: "no"
    network_mode: none
    volumes: ["keys:/keys"]

  node1:
    <<: *node
    environment: {<<: *environment, ROOST_NODE_ID: "1", ROOST_ADVERTISE: "node1:7070"}
    volumes: ["keys:/keys", "data1:/data"]
    ports: ["127.0.0.1:${ROOST_PORT_1:-7070}:7070/tcp", "127.0.0.1:${ROOST_PORT_1:-7070}:7070/udp"]

  node2:
    <<: *node
    environment: {<<: *environment, ROOST_NODE_ID: "2", ROOST_ADVERTISE: "node2:7070"}
    volumes: ["keys:/keys", "data2:/data"]
    ports: ["127.0.0.1:${ROOST_PORT_2:-7080}:7070/tcp", "127.0.0.1:${ROOST_PORT_2:-7080}:7070/udp"]

  node3:
    <<: *node
    environment: {<<: *environment, ROOST_NODE_ID: "3", ROOST_ADVERTISE: "node3:7070"}
    volumes: ["keys:/keys", "data3:/data"]
    ports: ["127.0.0.1:${ROOST_PORT_3:-7090}:7070/tcp", "127.0.0.1:${ROOST_PORT_3:-7090}:7070/udp"]

volumes:
  keys:
  data1:
  data2:
  data3:

# A secure cluster of three containers, each with a master and a chunkserver. The first also has the gateway and the
# superuser's login. Start it first, and invite the others: see "Containers" in docs/install.md.
x-node: &node
  image: picket
  pull_policy: never
  restart: unless-stopped
  stop_grace_period: 2m
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  secrets: [invitation]

services:
  picket1:
    <<: *node
    container_name: picket1
    hostname: picket1
    command: create --disk /data --gateway --name localhost --name 127.0.0.1
    volumes: ["picket1:/data"]
    ports: ["127.0.0.1:9870:9870", "127.0.0.1:9878:9878"]
  picket2:
    <<: *node
    container_name: picket2
    hostname: picket2
    command: join /run/secrets/invitation --disk /data
    volumes: ["picket2:/data"]
  picket3:
    <<: *node
    container_name: picket3
    hostname: picket3
    command: join /run/secrets/invitation --disk /data
    volumes: ["picket3:/data"]

volumes:
  picket1:
  picket2:
  picket3:

secrets:
  invitation:
    file: ./secrets/invitation

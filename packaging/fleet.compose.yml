# The NATS server of a fleet and its workers, on one Linux machine: see docs/reference/fleets.md.
# Keep it beside the folder of `anwansi fleet init` and `anwansi fleet add rack1`.
name: anwansi-fleet

x-service: &service
  # Only the owner of the folder can read its secrets.
  user: ${FLEET_USER:?set it to the owner of the folder fleet, as UID:GID}
  # The workers dial the host that the certificate names, not a name of Compose.
  network_mode: host
  restart: unless-stopped
  logging:
    options: { max-size: 50m, max-file: "5" }

services:
  nats:
    <<: *service
    image: docker.io/library/nats:2-alpine
    working_dir: /fleet
    entrypoint: [nats-server]
    # In the folder, the id of a container's process would name another process of the host.
    command: [-c, nats.conf, --pid, /tmp/nats.pid]
    volumes:
      - { type: bind, source: ./fleet, target: /fleet, bind: { create_host_path: false } }

  # For another worker, copy this service and change the name of its file.
  rack1:
    <<: *service
    image: anwansi
    # Built from the Containerfile; a registry's image of this name would be a stranger's.
    pull_policy: never
    command: [worker, start, --config, /secret/worker.toml]
    stop_grace_period: 30s
    volumes:
      - type: bind
        source: ./fleet/rack1.toml
        target: /secret/worker.toml
        read_only: true
        bind: { create_host_path: false }

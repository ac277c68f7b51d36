# Three nodes on one machine, built from source. From the folder of the project:
#
#   docker compose -f packaging/compose/compose.yaml up -d
#   docker compose -f packaging/compose/compose.yaml exec n1 quoratectl cluster status
#
# The first start writes the certificates, the master key and the admin token to ./secrets. Keep that folder with the volumes.
# To run a release's image instead, replace the nodes' `build` with its `image`, and remove the health check, which needs curl.
# The dashboard is not published. A brake's link needs it: set tls, oidc, listen.admin and advertise.admin, and publish port 8081.
name: quorate

x-node: &node
  build:
    context: ../..
    target: run
    args: &args
      BASE: ${QUORATE_BASE_IMAGE:-debian:13}
  entrypoint: [quorated]
  command: [--config, /etc/quorate/quorated.yaml]
  depends_on:
    secrets: {condition: service_completed_successfully}
  healthcheck:
    test: [CMD, curl, -fsS, "http://127.0.0.1:8080/readyz"]
    interval: 10s
    start_period: 1m
  environment:
    QUORATE_ENDPOINT: http://127.0.0.1:8081
    QUORATE_TOKEN_FILE: /etc/quorate/secrets/admin.token
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  restart: on-failure
  stop_grace_period: 11m # Streams finish first.

services:
  secrets:
    build:
      context: ../..
      target: certify
      args: *args
    # It keeps what exists. The nodes run as user 65532.
    command: [sh, -c, "certify /secrets n1 n2 n3 && chown -R 65532 /secrets"]
    volumes: ["./secrets:/secrets"]
  n1:
    <<: *node
    ports: ["127.0.0.1:8080:8080"]
    volumes: ["n1:/var/lib/quorate", "./n1.yaml:/etc/quorate/quorated.yaml:ro", "./secrets:/etc/quorate/secrets:ro"]
  n2:
    <<: *node
    ports: ["127.0.0.1:8090:8080"]
    volumes: ["n2:/var/lib/quorate", "./n2.yaml:/etc/quorate/quorated.yaml:ro", "./secrets:/etc/quorate/secrets:ro"]
  n3:
    <<: *node
    ports: ["127.0.0.1:8100:8080"]
    volumes: ["n3:/var/lib/quorate", "./n3.yaml:/etc/quorate/quorated.yaml:ro", "./secrets:/etc/quorate/secrets:ro"]

volumes:
  n1:
  n2:
  n3:

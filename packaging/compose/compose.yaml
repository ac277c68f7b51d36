# Three nodes on one machine, from the folder of the project:
#
#   docker load -i "$(script/image | tail -n 1)"
#   packaging/certify packaging/compose/secrets n1 n2 n3
#   sudo chown -R 65532 packaging/compose/secrets          # who runs in the containers
#   docker compose -f packaging/compose/compose.yaml up -d
#   docker compose -f packaging/compose/compose.yaml exec n1 quoratectl cluster status
#
# The dashboard is not published. A brake's link needs it: set tls, oidc, listen.admin and advertise.admin, and publish port 8081.
name: quorate

x-node: &node
  image: quorate:0.6.0
  environment:
    QUORATE_ENDPOINT: http://127.0.0.1:8081
    QUORATE_TOKEN_FILE: /etc/quorate/secrets/admin.token
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  restart: on-failure
  stop_grace_period: 11m # Streams finish first.

services:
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

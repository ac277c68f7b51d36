# `docker compose up` builds Quorate, starts one node, and prints its addresses and an API key.
# packaging/compose has a cluster of three nodes with TLS.
services:
  quorate:
    build:
      context: .
      target: run
      args:
        BASE: ${QUORATE_BASE_IMAGE:-debian:13}
    # There is no TLS, so only this machine may connect.
    ports:
      - "127.0.0.1:8080:8080"
      - "127.0.0.1:8081:8081"
    volumes:
      - state:/var/lib/quorate
    init: true
    cap_drop: [ALL]

volumes:
  state:

# One of three regions, each in its own Kubernetes cluster with one server and its own gateways:
#
#   helm install quorate-eu packaging/helm/quorate -f multi-region.yaml \
#       --set region=eu --set 'servers.advertise={quorate-eu-0.example.com}'
#
# Repeat this for us and ap. The release names must differ, because they name the servers. All regions need the same
# Secret, and an issuer with the same CA.
cluster:
  expect: 3
  join: ["quorate-eu-0.example.com:8082", "quorate-us-0.example.com:8082", "quorate-ap-0.example.com:8082"]
settings:
  # The name that leads clients to their nearest region.
  public_url: https://llm.example.com
  raft: {preset: wan}
peerTLS:
  source: cert-manager
  issuerRef: {name: quorate-ca, kind: Issuer}
servers:
  replicas: 1
  peerServices:
    enabled: true
    annotations: {external-dns.alpha.kubernetes.io/hostname: "{pod}.example.com"}
networkPolicy:
  # The addresses from which the other regions, and this region's load balancer, connect.
  peers:
    - ipBlock: {cidr: 192.0.2.0/24}
    - ipBlock: {cidr: 198.51.100.0/24}
    - ipBlock: {cidr: 203.0.113.0/24}

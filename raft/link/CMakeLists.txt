q_library(raft_link
  SOURCES health_wire.c
          peer.c
          peer_call.c
          peer_inbound.c
          permit_wire.c
          wire.c
          wire_join.c
          wire_links.c
          wire_pack.c
          wire_raft.c
          wire_sync.c
  LINKS base base_net raft_state raft_engine q::msgpack q::raft)

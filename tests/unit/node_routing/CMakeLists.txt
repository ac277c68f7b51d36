set(kit ../raft_state/kit.c)
q_test(node_routing SOURCES test_route.c fixture.c ${kit} LINKS node_routing)
q_test(node_route_shares LONG SOURCES test_shares.c fixture.c ${kit} LINKS node_routing)
q_test(node_route_cost LONG SOURCES test_cost.c fixture.c ${kit} LINKS node_routing)

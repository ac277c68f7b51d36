q_library(node_prices
  SOURCES comparison.c download.c effect.c feeds.c holds.c in_use.c losses.c price_diff.c retiring.c watch.c
  LINKS base base_spec base_prices base_net base_http raft_core node_http_client node_gov_view node_pricing)

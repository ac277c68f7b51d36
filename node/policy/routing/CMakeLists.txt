q_library(node_routing SOURCES checker.c extra_calls.c race.c schedule.c schedule_events.c
   route.c route_affinity.c route_health.c route_order.c route_explain.c route_when.c
          route_quality.c route_terms.c model_cache.c model_list.c provider_get.c
  LINKS base node_bound node_dialect node_gov node_pricing node_provider node_quality node_http_client m)

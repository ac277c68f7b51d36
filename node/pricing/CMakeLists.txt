q_library(node_pricing SOURCES price.c quote.c quote_cost.c tariff.c LINKS base base_spec)

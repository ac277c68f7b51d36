q_library(node_pricing SOURCES likely.c named.c price.c quote.c quote_cost.c quote_job.c tariff.c LINKS base base_spec)

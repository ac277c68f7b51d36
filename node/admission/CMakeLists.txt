q_library(node_admission
  SOURCES access.c allowance.c bound.c clamp.c facts.c fitness.c parameters.c rate.c shrink.c terms.c work.c
  LINKS base base_spec node_dialect node_fields node_gov node_pricing node_provider)

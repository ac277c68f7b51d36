q_library(base_spec
  SOURCES budget.c field.c kind.c labels.c convert/discover.c convert/mend.c convert/move.c node.c pairs.c pricelist.c profile/profile.c prompt.c schema_level.c secret.c spec.c value.c vendor/vendor.c when.c
          compatibility.c peak_hours.c convert/recommended.c schema.c vendor/billing.c
  LINKS base)

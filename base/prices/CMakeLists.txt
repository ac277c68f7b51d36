q_library(base_catalogue SOURCES catalogue.c LINKS base base_spec)
q_library(base_prices SOURCES genai.c litellm_hours.c litellm_prices.c litellm_profile.c price_kinds.c price_row.c prices.c LINKS base base_spec)

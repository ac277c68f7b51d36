# The parts without I/O. The others are in the library `client`.
q_library(client_reconcile
  SOURCES billed.c corrections.c cost_api.c credit_file.c csv_stream.c exact.c focus_bill.c focus_row.c
          sku.c typed.c variance.c variance_keys.c variance_line.c variance_model.c variance_unsure.c
  LINKS base)

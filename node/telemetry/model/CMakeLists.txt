q_library(node_model
  SOURCES aggregate.c assembly.c calendar.c collector.c joined.c keymap.c keyset.c list_params.c operand.c output.c owners.c
          predicate.c predicate_read.c predicate_text.c predicate_write.c score_index.c sketch.c sort_key.c statement.c summary.c
          tangle.c
  LINKS base node_store node_formats)

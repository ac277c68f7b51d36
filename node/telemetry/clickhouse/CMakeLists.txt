q_library(node_clickhouse
  SOURCES clickhouse.c deletion.c delivery.c rowbinary.c sender.c sql.c sql_filter.c sql_groups.c sql_items.c
          sql_operand.c sql_owners.c sql_query.c sql_readable.c sql_content.c
  LINKS base base_net base_http node_http_client node_store node_model)

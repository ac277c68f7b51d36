q_library(node_formats
  SOURCES conversation.c conversation_request.c conversation_text.c message.c preview.c export.c export_metrics.c groups.c
          grpc.c helicone.c item.c item_file.c upload.c langfuse.c otlp.c otlp_encode.c otlp_events.c otlp_json.c
          otlp_messages.c proto.c report.c score_config.c span.c media.c span_content.c span_ids.c span_usage.c pairing.c
          span_types.c url_params.c
  LINKS base base_http node_dialect node_store)
add_subdirectory(langfuse)
add_subdirectory(phoenix)

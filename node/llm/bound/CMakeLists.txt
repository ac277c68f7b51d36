q_library(node_bound SOURCES conversation.c count_request.c gauge.c members.c pdf.c pdf_helper.c pdf_syntax.c prefix.c prefix_memo.c prefix_part.c LINKS base base_http node_dialect node_sandbox)

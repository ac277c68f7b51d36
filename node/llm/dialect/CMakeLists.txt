q_library(node_dialect
  SOURCES answer.c answer_anthropic.c answer_cost.c answer_openai.c answer_path.c answer_responses.c chat_answer.c error.c error_read.c finish.c hosted.c media.c observe.c prompt.c rewrite.c roles.c scan.c scan_path.c shape.c signature.c skeleton.c body_edit.c skim.c tools.c usage.c
  LINKS base base_http)

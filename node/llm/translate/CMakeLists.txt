q_library(node_translate
  SOURCES calls.c conv.c conv_write.c count.c embed.c odds.c say.c source.c strip.c tools.c translate.c
          openai/answer.c openai/format.c openai/messages.c openai/messages_write.c openai/request.c openai/tell.c openai/tools.c
          anthropic/answer.c anthropic/blocks.c anthropic/blocks_write.c anthropic/format.c anthropic/request.c anthropic/request_write.c anthropic/schema.c anthropic/tell.c
          responses/answer.c responses/format.c responses/items.c responses/items_write.c responses/request.c responses/tell.c responses/tell_items.c responses/tools.c
          gemini/answer.c gemini/contents.c gemini/contents_write.c gemini/format.c gemini/partial.c gemini/request.c gemini/request_write.c gemini/schema.c gemini/sources.c gemini/tell.c gemini/tools.c
          bedrock/answer.c bedrock/blocks.c bedrock/request.c
  LINKS base base_http node_dialect)

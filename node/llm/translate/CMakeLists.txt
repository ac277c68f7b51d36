q_library(node_translate
  SOURCES count.c embed.c embed_base64.c images.c item_ids.c patterns.c response.c spliced.c strip.c translate.c
          core/assembler.c core/billing.c core/citation.c core/conv.c core/conv_write.c core/emit.c core/logprobs.c core/reasoning.c core/tools.c
          core/deferred.c core/member.c core/report.c core/settings.c core/splice.c core/stops.c core/take.c
          fit/billing.c fit/billing_line.c fit/cache_history.c fit/cache_native.c fit/cache_shape.c
          fit/cache.c fit/calls.c fit/fit.c fit/media.c fit/names.c fit/order.c fit/output.c fit/reasoning.c fit/safety.c fit/sampling.c
          fit/schema.c fit/schema_patterns.c fit/schema_root.c fit/schema_strict.c fit/tools.c
          core/reasoning_fields.c fit/reasoning_history.c fit/reasoning_native.c
          core/text_call.c fit/forced.c fit/beta.c fit/rejects.c
          core/origin.c core/verbatim.c
          repair/controls.c repair/messages.c repair/parts.c repair/patch.c repair/repair.c repair/sampling.c repair/settings.c repair/tools.c
          openai/decode.c openai/format.c openai/messages.c openai/messages_write.c openai/request.c openai/request_write.c openai/encode.c openai/tools.c
          anthropic/decode.c anthropic/blocks.c anthropic/blocks_write.c anthropic/client_tools.c anthropic/format.c anthropic/request.c anthropic/request_write.c anthropic/encode.c
          responses/client_tools.c responses/decode.c responses/echo.c responses/format.c responses/items.c responses/items_write.c responses/request.c responses/request_write.c responses/encode.c responses/encode_items.c responses/tools.c
          gemini/decode.c gemini/contents.c gemini/contents_write.c gemini/format.c gemini/partial.c gemini/request.c gemini/request_write.c gemini/schema.c gemini/citations.c gemini/encode.c gemini/tools.c
          interactions/input.c interactions/request.c interactions/response.c
          bedrock/decode.c bedrock/blocks.c bedrock/request.c
          seam/seam.c seam/seam_join.c
  LINKS base base_http node_dialect node_profile)

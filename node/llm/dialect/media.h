/* What a picture or a sound costs in tokens at most: by its size where its bytes are in the
 * request. Pure. */
#ifndef NODE_LLM_DIALECT_MEDIA_H_
#define NODE_LLM_DIALECT_MEDIA_H_

#include <stdbool.h>
#include <stdint.h>

#include "base/slice.h"
#include "node/llm/dialect/dialect.h"

/* Width and height as the header of a PNG, JPEG, GIF or WebP says; false: it does not. */
bool media_image_size(struct slice bytes, uint32_t *ret_w, uint32_t *ret_h);
/* @base64: the picture, or as much of it as there is; "" when it is elsewhere: the most that any
 * costs. @model decides between vendors' ways to count. */
int64_t media_image_tokens(enum dialect d, struct slice model, struct slice base64);
/* The same of one with OpenAI's `detail: low`, which only some models bill less for. */
int64_t media_image_tokens_low(enum dialect d, struct slice model, struct slice base64);
/* @format: "wav" or "mp3". -1: how long it is cannot be said. */
int64_t media_audio_tokens(struct slice format, struct slice base64);

#endif /* NODE_LLM_DIALECT_MEDIA_H_ */

/* Computes upper bounds on the tokens that an image or audio clip costs, using its dimensions or
 * duration if the data is inline. The module does no I/O. */
#ifndef NODE_LLM_DIALECT_MEDIA_H_
#define NODE_LLM_DIALECT_MEDIA_H_

#include <stdbool.h>
#include <stdint.h>

#include "base/slice.h"
#include "node/llm/dialect/dialect.h"

/* Reads the dimensions from a PNG, JPEG, GIF or WebP header. Returns false if it cannot. */
bool media_image_size(struct slice bytes, uint32_t *ret_w, uint32_t *ret_h);
/* Whether @base64, which may be only the start of an image, shows its dimensions. */
bool media_image_has_size(struct slice base64);
/* @base64 is the image or a prefix of it. If it is empty, as for a URL, the result is the bound for
 * any image. @images selects the counting rule. Returns -1 if there is no bound. */
int64_t media_image_tokens(enum dialect d, enum media_images images, struct slice base64);
/* Like media_image_tokens(), for OpenAI's `detail: low`, which only some models discount. */
int64_t media_image_tokens_low(enum dialect d, enum media_images images, struct slice base64);
/* Returns the bound for the image that a provider makes of one page of a PDF. */
int64_t media_page_tokens(enum dialect d, enum media_images images);
/* @format is "wav" or "mp3". Returns -1 if the duration cannot be bounded. */
int64_t media_audio_tokens(struct slice format, struct slice base64);

#endif /* NODE_LLM_DIALECT_MEDIA_H_ */

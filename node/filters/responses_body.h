/* What the filters that edit Responses API requests share. Thread: worker. */
#ifndef NODE_FILTERS_RESPONSES_BODY_H_
#define NODE_FILTERS_RESPONSES_BODY_H_

#include "base/json.h"
#include "node/pipeline/call/call.h"

/* Whether @r sends a conversation to the Responses API. */
bool responses_body_applies(const struct req *r);
/* Whether the member @key of @obj is the string @word. */
bool responses_body_is(yyjson_val *obj, const char *key, const char *word);
/* Whether @item is an `item_reference`, whose `type` is optional. */
bool responses_body_is_reference(yyjson_val *item);
/* Returns the `response` of a stream's last event, or NULL if @event is another one. */
yyjson_val *responses_body_final(yyjson_val *event);

/* An item list is JSON text: the elements of an array, without its brackets. */

/* Starts another element of @items, and returns @items. */
struct buf *responses_body_next(struct buf *items);
/* Appends @v as JSON. A document that was parsed with raw numbers keeps their digits. */
void responses_body_value(struct buf *out, yyjson_val *v);
/* Adds a user message whose content is @text. */
void responses_body_add_text(struct buf *items, struct slice text);
/* Writes the members of @obj into the open object, except those in @skipped, which NULL ends. */
void responses_body_members(struct jsonw *w, yyjson_val *obj, const char *const *skipped);
/* Writes @items as the array @key. */
void responses_body_list(struct jsonw *w, const char *key, struct slice items);
/* Replaces the request's body with @request, the parsed text of @e, without @skipped and with
 * @items as its input. It empties @items, which is NULL if they were too large to write. */
enum step_result responses_body_replace(struct req *r, struct body_edit *e, yyjson_val *request,
                                        const char *const *skipped, struct chunkq *items);

#endif /* NODE_FILTERS_RESPONSES_BODY_H_ */

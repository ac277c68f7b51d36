#include "node/endpoints/observability/span_prompt.h"

#include "base/check.h"
#include "base/keys/prompt_hash.h"
#include "node/telemetry/formats/conversation.h"
#include "node/telemetry/formats/pairing.h"
#include "node/telemetry/formats/span.h"
#include "node/telemetry/store/row_part.h"

/* SDKs keep 128 attributes by default, so a longer list of flattened messages may lack its end. */
#define SPAN_PROMPT_MESSAGES   24
#define SPAN_PROMPT_MARK_BYTES 16

/* Whether the application may have masked, shortened or serialized the start of @text. */
static bool span_prompt_seems_edited(struct slice text)
{
    static const char *const marks[] = {
        "[",   "<",   "{",      "**",    "##",   "...",   "\xe2\x80\xa6",
        "XXX", "xxx", "REDACT", "edact", "MASK", "masked"};
    const size_t n = PROMPT_HASH_START_BYTES + SPAN_PROMPT_MARK_BYTES;
    const struct slice start = slice_of(text.p, text.n < n ? text.n : n);

    for (size_t i = 0; i < ARRAY_LEN(marks); i++) {
        if (slice_search(start, slice_str(marks[i])) < start.n) {
            return true;
        }
    }
    return false;
}

static bool span_prompt_may_lack_messages(const struct row *r)
{
    return slice_starts(r->input, SLICE(ROW_PART_START)) ||
           body_count(body_of_text(r->input)) > SPAN_PROMPT_MESSAGES;
}

/* An input that is no conversation may be the prompt, or only what the application made it from. */
static uint64_t span_prompt_read(const uint8_t *key, const struct row *r, struct arena *a)
{
    const struct body input = body_of_text(r->input);
    const enum body_type type = body_type(input);
    struct slice text = conversation_question(r, a);
    const bool is_loose =
        text.n == 0 || span_prompt_seems_edited(text) || span_prompt_may_lack_messages(r);

    if (type >= BODY_OBJECT &&
        !span_is_json(r->input, type == BODY_OBJECT ? YYJSON_TYPE_OBJ : YYJSON_TYPE_ARR)) {
        return 0; /* It was truncated, so its last message may be an earlier one. */
    }
    if (text.n == 0) {
        text = type >= BODY_STRING ? body_string(conversation_unwrap(input), a) : r->input;
    }
    if (text.n == 0 || slice_eq(text, SLICE("__REDACTED__"))) { /* OpenInference hides inputs so. */
        return 0;
    }
    return prompt_hash(key, r->team, text, text) | (is_loose ? PROMPT_HASH_LOOSE : 0);
}

uint64_t span_prompt_hash(const uint8_t *key, const struct row *r)
{
    struct arena a;
    uint64_t hash;

    if (!pairing_is_call(r)) {
        return 0;
    }
    arena_init(&a, NULL);
    hash = span_prompt_read(key, r, &a);
    arena_deinit(&a);
    return hash;
}

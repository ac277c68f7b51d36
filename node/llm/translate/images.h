/* Translates between OpenAI's Images API and generateContent, for Gemini's image models. */
#ifndef NODE_LLM_TRANSLATE_IMAGES_H_
#define NODE_LLM_TRANSLATE_IMAGES_H_

#include "base/json.h"
#include "node/llm/translate/translate.h"

struct images_request {
    struct slice body;
    struct slice boundary; /* Empty if the body is JSON. */
    int64_t max_output;
    bool lenient;

    /* The results. */
    const char *ignored; /* The fields that were dropped or adjusted, or "". */
    uint64_t prompt_bytes, n_images;
};

/* Appends the generateContent request to @out. Returns Q_EINVAL and sets @err if there is none. */
int images_translate_request(struct arena *a, struct images_request *q, struct buf *out,
                             struct translate_error *err);
/* Appends the client's response. If the model has made no image, it returns Q_EPERM for a refusal
 * and Q_EPROTO otherwise, and sets @why. */
int images_translate_response(yyjson_val *doc, const struct chat_usage *usage, int64_t now_s,
                              struct buf *out, struct errmsg *why);

#endif /* NODE_LLM_TRANSLATE_IMAGES_H_ */

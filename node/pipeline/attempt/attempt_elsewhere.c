/* What a refusal means for the other targets. A prompt that is too long for one may fit another;
 * what a content filter refuses goes elsewhere only where the route says so. */
#include "base/check.h"
#include "node/pipeline/request/attempt.h"

#define FILTERED_LOOK_BYTES (16u << 10)

/* Of its context, in tokens; 0: nobody knows. */
static int64_t elsewhere_window(const struct attempt *a, const struct candidate *c)
{
    const struct spec_model *m =
        view_model_find(a->view, c->provider->name, c->model, loop_wall_ms(a->worker->loop));

    return m != NULL ? m->max_input_tokens : 0;
}

/* Those in between are passed by. */
static bool elsewhere_is_larger(struct attempt *a)
{
    int64_t own = elsewhere_window(a, &a->candidate);
    struct req *r = a->req;

    for (unsigned i = r->next_candidate + 1; i < r->plan.n; i++) {
        const struct candidate *c = &r->plan.candidates[i];
        int64_t window = elsewhere_window(a, c);
        if (own > 0 && window > 0 ? window > own : !slice_eq(c->model, a->candidate.model)) {
            r->next_candidate = i - 1;
            return true;
        }
    }
    return false;
}

static bool elsewhere_if_filtered(const struct attempt *a)
{
    const struct view_route *route = a->candidate.route;

    return route != NULL && route->spec.filtered == SPEC_FILTERED_NEXT;
}

bool attempt_may_go_on(struct attempt *a)
{
    if (a->req == NULL || a->verdict == PROVIDER_CLIENT_ERROR || !req_may_retry(a->req)) {
        return false;
    }
    return a->verdict == PROVIDER_TOO_LONG   ? elsewhere_is_larger(a)
           : a->verdict == PROVIDER_FILTERED ? elsewhere_if_filtered(a)
                                             : true;
}

/* The reasons to end of all dialects that we speak; an answer of the model has none of them. */
bool attempt_is_filtered(struct attempt *a)
{
    static const char *const words[] = {"\"content_filter\"",
                                        "\"stop_reason\":\"refusal\"",
                                        "\"stop_reason\": \"refusal\"",
                                        "\"PROHIBITED_CONTENT\"",
                                        "\"SAFETY\"",
                                        "\"content_filtered\""};
    struct slice text;
    char *flat;

    if (!elsewhere_if_filtered(a) || a->req == NULL || !req_may_retry(a->req) ||
        (a->stream && chat_answer_content_sent(a->answer))) {
        return false;
    }
    flat = arena_alloc(&a->arena, FILTERED_LOOK_BYTES);
    text = slice_of(flat, chunkq_peek(&a->hold, 0, flat, FILTERED_LOOK_BYTES));
    for (size_t i = 0; i < ARRAY_LEN(words); i++) {
        if (slice_search(text, slice_str(words[i])) < text.n) {
            return true;
        }
    }
    return false;
}

/* Keeps what providers say about their own price from a caller who has a rate card. It works on the
 * way to the client, so it also covers a cached response that another caller has filled. */
#include "base/body/document.h"
#include "base/check.h"
#include "node/filters/filters.h"
#include "node/pipeline/attempt/attempt.h"
#include "node/pipeline/attempt/relay/hide_cost_text.h"

struct hide_cost {
    struct call *call;
    struct hide_cost_text text;
    bool is_opaque; /* Audio, images and the like. */
};

static bool hide_cost_has(struct slice text, const char *word)
{
    return slice_search(text, slice_str(word)) < text.n;
}

static bool hide_cost_is_header(struct slice name)
{
    static const char *const words[] = {"cost", "spend", "price", "credit", "balance", "budget"};

    for (size_t i = 0; i < ARRAY_LEN(words); i++) {
        if (hide_cost_has(name, words[i])) {
            return true;
        }
    }
    return false;
}

/* A provider's x-quorate-* headers are gone by now, so those that are left are the gateway's. */
static void hide_cost_headers(void *state, struct headers *h)
{
    const struct slice type = headers_get(h, "content-type");
    struct hide_cost *s = state;
    size_t n = 0;

    for (size_t i = 0; i < h->n; i++) {
        if (!hide_cost_is_header(h->v[i].name) || slice_starts(h->v[i].name, SLICE("x-quorate-"))) {
            h->v[n++] = h->v[i];
        }
    }
    h->n = n;
    if (s->call->raw_response && s->call->object != NULL) { /* A stored file, of any type. */
        s->text.form = HIDE_COST_FILE;
    } else if (s->call->facts->stream || hide_cost_has(type, "event-stream") ||
               hide_cost_has(type, "ndjson")) {
        s->text.form = HIDE_COST_EVENTS;
    } else if (!slice_starts(type, SLICE("application/json"))) {
        s->text.form = HIDE_COST_FILE;
        s->is_opaque = !s->call->raw_response || hide_cost_has(type, "audio/");
    }
}

/* The gateway's own figure is in the same place as a provider's. */
static void hide_cost_keep_own(struct hide_cost *s)
{
    if (s->call->include_cost) {
        (void)amount_text(s->call->included_pusd, 12, s->text.kept);
    }
}

static void hide_cost_output(void *state, struct chunkq *q, enum filter_output part)
{
    struct hide_cost *s = state;

    if (!s->is_opaque) {
        hide_cost_keep_own(s);
        hide_cost_text_pass(&s->text, q, part == OUTPUT_LAST);
    }
}

static void hide_cost_document(void *state, struct body_document *doc)
{
    struct hide_cost *s = state;

    if (body_document_is_parsed(doc)) {
        body_document_write(doc);
        body_document_reset(doc);
    }
    hide_cost_keep_own(s);
    s->text.form = HIDE_COST_DOCUMENT;
    hide_cost_text_pass(&s->text, doc->bytes, true);
    hide_cost_text_pass(&s->text, &s->call->attempt->relay.untranslated, true);
}

static void hide_cost_end(void *state)
{
    hide_cost_text_deinit(&((struct hide_cost *)state)->text);
}

static enum step_result hide_cost_begin(struct req *r)
{
    struct hide_cost *s;

    if (r->caller.attribution.card != NULL && filter_state(r, &hide_cost_filter) == NULL) {
        s = filter_attach(r, &hide_cost_filter, sizeof *s);
        s->call = call_of(r);
        hide_cost_text_init(&s->text,
                            s->call->facts->stream ? HIDE_COST_EVENTS : HIDE_COST_DOCUMENT);
    }
    return STEP_NEXT;
}

const struct filter hide_cost_filter = {"hide_cost",
                                        .access.run = hide_cost_begin,
                                        .headers = hide_cost_headers,
                                        .output = hide_cost_output,
                                        .document = hide_cost_document,
                                        .stage = STAGE_HIDE,
                                        .end = hide_cost_end};

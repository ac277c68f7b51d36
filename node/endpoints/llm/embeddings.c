/* What an embeddings request needs beyond translation: more inputs than the provider accepts are
 * sent in several batches, and a server that cannot encode base64 gets help with it. */
#include <stdio.h>

#include "base/jsonw.h"
#include "node/endpoints/llm/llm.h"
#include "node/llm/translate/embed.h"

#define EMBEDDINGS_BYTES_MAX  (256u << 20)
#define EMBEDDINGS_HEAD_BYTES 1024 /* The first embedding begins within this many bytes. */

static struct slice embeddings_flat(const struct chunkq *q, struct buf *space)
{
    buf_init(space, q->n_bytes + 1);
    for (const struct chunk *c = q->first; c != NULL; c = c->next) {
        buf_add(space, c->p, c->n);
    }
    return buf_slice(space);
}

/* --- batches --- */

struct batches {
    struct attempt *a;
    size_t n, done;
    size_t *sums;    /* The bytes of the first 0 to @n. A drain no longer has the body. */
    uint64_t tokens; /* The usage of the batches that are done. */
    bool unmetered;  /* One of them reported no usage. */
    bool joined;     /* The latest response has been added to the earlier ones. */
};

static size_t batches_bytes(const struct batches *b, size_t i)
{
    struct chunkq body;
    size_t n;

    chunkq_init(&body);
    embed_write_batch(b->a->translation.translator, b->a->translation.body, i, &body);
    n = body.n_bytes;
    chunkq_deinit(&body);
    return n;
}

/* The provider bills each batch that it has served, even if a later one fails. */
static bool batches_settle(void *state, enum attempt_charge *charge)
{
    struct batches *b = state;
    struct attempt *a = b->a;
    const size_t served = b->done + (*charge != CHARGE_NOTHING), bytes = b->sums[served],
                 all = b->sums[b->n];
    const struct chat_usage *u = served > 0 ? chat_answer_usage(a->relay.parser) : NULL;
    struct jsonw_object usage;

    if (served == 0) {
        return false;
    }
    if (!b->unmetered && (*charge == CHARGE_NOTHING || (*charge == CHARGE_USAGE && u->known))) {
        jsonw_ku64(jsonw_begin(&usage), "prompt_tokens",
                   b->tokens + (u->known ? u->input_tokens : 0));
        answer_usage_told(a->relay.parser, jsonw_finish(&usage, &a->arena));
        *charge = CHARGE_USAGE;
        return false;
    }
    a->admission.facts.prompt = a->admission.facts.prompt * (int64_t)bytes / (int64_t)all;
    estimate_read_request(a);
    a->estimate.prompt = a->estimate.prompt * bytes / all;
    *charge = CHARGE_OBSERVED;
    return false;
}

static void batches_on_page(void *state, const struct chunkq *doc)
{
    struct batches *b = state;
    struct buf space;

    b->joined = false;
    if (b->done + 1 < b->n) {
        b->joined =
            embed_add_batch(b->a->translation.translator, embeddings_flat(doc, &space)) == 0;
        buf_deinit(&space);
    }
}

static const struct response_filter batches_filter = {.on_page = batches_on_page,
                                                      .on_settle = batches_settle};

bool llm_embeddings_write_body(struct attempt *a, struct chunkq *out)
{
    struct batches *b = response_filter_state(a, &batches_filter);

    if (b == NULL) {
        if (!embed_needs_batches(a->translation.translator)) {
            return false;
        }
        b = response_filter_add(a, &batches_filter, sizeof *b);
        b->a = a;
        b->n = embed_batches(a->translation.translator);
        b->sums = arena_zalloc(&a->arena, (b->n + 1) * sizeof *b->sums);
        for (size_t i = 0; i < b->n; i++) {
            b->sums[i + 1] = b->sums[i] + batches_bytes(b, i);
        }
    }
    embed_write_batch(a->translation.translator, a->translation.body, b->done, out);
    return true;
}

bool llm_embeddings_next_page(struct attempt *a, const struct chunkq *doc)
{
    struct batches *b = response_filter_state(a, &batches_filter);
    const struct chat_usage *u = chat_answer_usage(a->relay.parser);

    (void)doc;
    /* An unusable response fails again as the last batch, which ends the attempt. */
    if (b == NULL || !b->joined) {
        return false;
    }
    b->done++;
    b->tokens += u->input_tokens;
    b->unmetered = b->unmetered || !u->known || u->odd;
    return true;
}

/* --- base64 --- */

struct packing {
    struct attempt *a;
    size_t n;
    char head[EMBEDDINGS_HEAD_BYTES];
    bool decided, needed;
    bool was_asked; /* Only a standby needs this, because it cannot read the request. */
};

static void packing_on_standby(void *state)
{
    struct packing *k = state;

    k->was_asked = embed_asks_for_base64(attempt_body(k->a));
}

/* Only a response that needs converting is held back, because it can be very large. */
static void packing_on_upstream(void *state, const char *p, size_t n)
{
    struct packing *k = state;
    enum embed_encoding encoding;

    if (k->decided || (k->a->req == NULL && k->a->standby == NULL)) {
        return;
    }
    n = n < sizeof k->head - k->n ? n : sizeof k->head - k->n;
    memcpy(k->head + k->n, p, n);
    k->n += n;
    encoding = embed_encoding_of(slice_of(k->head, k->n));
    k->decided = encoding != EMBED_UNKNOWN || k->n == sizeof k->head;
    k->needed = encoding == EMBED_FLOATS &&
                (k->a->req != NULL ? embed_asks_for_base64(attempt_body(k->a)) : k->was_asked);
    k->a->relay.hold_document = k->a->relay.hold_document || k->needed;
}

static const struct response_error *packing_on_document(void *state, struct body_document *doc)
{
    const struct packing *k = state;
    struct buf space, out;
    int rv;

    if (!k->needed) {
        return NULL;
    }
    buf_init(&out, EMBEDDINGS_BYTES_MAX);
    rv = embed_to_base64(embeddings_flat(doc->bytes, &space), &out);
    if (rv == 0) {
        body_document_replace(doc, buf_slice(&out));
    }
    buf_deinit(&space);
    buf_deinit(&out);
    return rv == 0 ? NULL
                   : attempt_stop_error(k->a, 502, "upstream_bad_response",
                                        "The provider's embeddings are not lists of numbers.");
}

static const struct response_filter packing_filter = {.on_upstream = packing_on_upstream,
                                                      .on_standby = packing_on_standby,
                                                      .on_document = packing_on_document};

/* Portkey's Python SDK asks for base64 on its own, but hands the response over undecoded. */
static bool packing_is_unwanted(const struct req *r)
{
    const struct slice runtime =
        headers_get(&exchange_request(r->exchange)->headers, "x-portkey-runtime");

    return slice_eq(runtime, SLICE("CPython")) || slice_eq(runtime, SLICE("PyPy"));
}

void llm_embeddings_keep_encoding(struct attempt *a)
{
    struct packing *k;

    if (!packing_is_unwanted(a->req)) {
        k = response_filter_add(a, &packing_filter, sizeof *k);
        k->a = a;
    }
}

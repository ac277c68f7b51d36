/* Chat requests and answers of all dialects, in two pieces. Answers go through skim_feed() and
 * escapes_feed(), requests with the model in their path through scan_path_feed(). */
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include "base/body/bulk.h"
#include "base/check.h"
#include "base/json.h"
#include "base/mem.h"
#include "node/admission/parameters.h"
#include "node/llm/dialect/dialog.h"
#include "node/llm/dialect/tally.h"
#include "node/llm/fields/restriction.h"
#include "node/llm/fields/tools.h"
#include "node/pipeline/request/record/last_prompt.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

static void fuzz_on_part(void *size, const struct dialog_part *p)
{
    const struct body values[] = {p->value, dialog_id(p), dialog_name(p), dialog_content(p)};

    for (size_t i = 0; i < ARRAY_LEN(values); i++) {
        ASSERT(body_offset(values[i]) + body_size(values[i]) <= *(size_t *)size);
    }
}

static void fuzz_dialog(enum dialect d, struct slice json)
{
    struct body_iter it;

    dialog_each_part(dialog_system(d, body_of_text(json)), fuzz_on_part, &json.n);
    for (body_iter_init(&it, dialog_messages(d, body_of_text(json))); body_next(&it);) {
        (void)dialog_role_name(dialog_role_of(d, it.value));
        dialog_each_part(it.value, fuzz_on_part, &json.n);
    }
}

static void fuzz_request(enum dialect d, struct block *b, size_t n)
{
    struct chat_change change = {.model = SLICE("m"),
                                 .include_usage = d == DIALECT_OPENAI,
                                 .max_output = 7,
                                 .max_output_field = "max_tokens"};
    struct chat_scan *s = chat_scan_new(d);
    const struct chat_facts *facts;
    struct chunkq body, out;

    chunkq_init(&body);
    chunkq_init(&out);
    chunkq_add(&body, b, b->data, n);
    fuzz_dialog(d, slice_of(b->data, n));
    if (d == DIALECT_GEMINI || d == DIALECT_BEDROCK) {
        ASSERT(chat_scan_path(s, SLICE("m"), false));
    }
    if (chat_scan_feed(s, b->data, n / 3) == 0 &&
        chat_scan_feed(s, b->data + n / 3, n - n / 3) == 0 && chat_scan_end(s, &facts) == 0) {
        struct chat_scan *again = chat_scan_new(d);
        struct chat_tools tools;
        chat_tools_read(s, &body, &tools);
        ASSERT(tools.hosted == (tools.name[0] != 0));
        ASSERT(parameters_read(s, &body) < 2 * PARAMETER_OTHER);
        ASSERT(prompt_bound_of_media(s, &body, MEDIA_IMAGES_UNKNOWN) >= -1);
        chat_rewrite(s, &change, &body, &out);
        (void)chat_scan_path(again, SLICE("m"), false);
        for (const struct chunk *c = out.first; c != NULL; c = c->next) {
            ASSERT(chat_scan_feed(again, c->p, c->n) == 0); /* Still JSON, and what was asked. */
        }
        if (chat_scan_end(again, &facts) == 0) {
            ASSERT(strcmp(facts->model, "m") == 0 && facts->max_output == 7);
        } else { /* Adding include_usage may pass our limit for clients, which providers lack. */
            ASSERT(n > 480 && strstr(chat_scan_error(again), "`stream_options` must be") != NULL);
        }
        chat_scan_free(again);
    }
    chunkq_deinit(&body);
    chunkq_deinit(&out);
    chat_scan_free(s);
}

static void fuzz_on_name(void *unused, const struct chat_other_model *m)
{
    (void)unused;
    ASSERT(m->name.n <= CHAT_MODEL_BYTES_MAX);
}

/* The same request for the other endpoints, and for a provider that needs every change. */
static void fuzz_variant(enum dialect d, struct block *b, size_t n)
{
    const struct chat_change openai = {.model = SLICE("m"),
                                       .include_usage = n % 3 == 0,
                                       .max_output = 7,
                                       .max_output_field = "max_completion_tokens",
                                       .max_output_field_only = true,
                                       .drop_store = true,
                                       .drop_stream_options = n % 3 != 0,
                                       .seed_field = "random_seed"};
    const struct chat_change anthropic = {
        .max_output = -1, .version = "v", .drop_stream = true, .beta = SLICE("a,b")};
    struct chat_scan *s = chat_scan_new(d);
    const struct chat_facts *facts;
    struct chunkq body, out;

    chunkq_init(&body);
    chunkq_init(&out);
    chunkq_add_copy(&body, b->data, n);
    if (n % 4 == 1) {
        chat_scan_plain(s);
    } else if (n % 4 == 2 && d == DIALECT_OPENAI) {
        chat_scan_legacy(s);
    } else if (n % 4 == 3) {
        ASSERT(chat_scan_named(s, SLICE("m")));
    }
    if (chat_scan_feed(s, b->data, n) == 0 && chat_scan_end(s, &facts) == 0) {
        const struct body whole = chat_body(s, &body);
        yyjson_doc *doc = NULL;
        struct body_edit e;
        char *copy;

        (void)last_prompt_hash((const uint8_t *)"sixteen byte key", SLICE("team"), &whole);
        (void)tools_models_each(s, &body, fuzz_on_name, NULL);
        /* The scanner's shortcut loses none. */
        ASSERT((restriction_find(NULL, &body) & ~restriction_find(s, &body)) == 0);
        (void)body_edit_begin(&e, chat_body(s, &body), BODY_STRUCTURE);
        (void)roles_plain(&e);
        body_edit_deinit(&e);
        chat_rewrite(s, d == DIALECT_OPENAI ? &openai : &anthropic, &body, &out);
        copy = mem_alloc(out.n_bytes);
        ASSERT(json_parse_loose_raw(slice_of(copy, chunkq_peek(&out, 0, copy, out.n_bytes)),
                                    &doc) == 0 ||
               json_parse_loose_raw(slice_of(b->data, n), &doc) != 0);
        yyjson_doc_free(doc);
        mem_free(copy);
    } else {
        ASSERT(chat_scan_error(s)[0] != 0);
    }
    chunkq_deinit(&body);
    chunkq_deinit(&out);
    chat_scan_free(s);
}

static struct slice fuzz_cost(void *arg, const struct chat_usage *u, char space[CHAT_COST_BYTES])
{
    (void)arg;
    (void)space;
    return u->known ? SLICE("0.5") : SLICE("");
}

static const struct response_error *fuzz_on_event(struct chat_observer *o, struct chat_event *e)
{
    ASSERT(e->text_at <= e->text_end && e->text_end <= e->bytes->n_bytes);
    ASSERT(e->usage_at <= e->usage_end && e->usage_end <= e->bytes->n_bytes);
    (void)o;
    return NULL;
}

/* Gives how much goes on. */
static size_t fuzz_answer(enum dialect d, bool stream, struct block *b, size_t n, size_t cut,
                          bool observes)
{
    struct chat_observer observer = {.wants = CHAT_OUTPUT, .on_event = fuzz_on_event};
    struct chat_answer *a = chat_answer_new(d);
    struct tally tally = {.limit = 2};
    struct chunkq out;
    uint64_t least;
    size_t sent;
    int rv;

    chunkq_init(&out);
    chat_answer_begin(a, stream, true, 1);
    if (d == DIALECT_OPENAI) {
        answer_tally(a, &tally); /* chat_answer_feed() then calls tally_feed(). */
        answer_cost_told(a, "cost", 12);
    }
    chat_answer_want_cost(a, fuzz_cost, NULL);
    if (observes) {
        chat_answer_observe(a, &observer);
    }
    rv = chat_answer_feed(a, b, b->data, cut, &out);
    if (rv == 0) {
        rv = chat_answer_feed(a, b, b->data + cut, n - cut, &out);
    }
    if (rv == 0) {
        rv = chat_answer_end(a, &out);
        if (rv == 0 && !stream) {
            chat_answer_add_cost(a, SLICE("0.25"), &out);
        }
        rv = 0;
    }
    ASSERT(!tally_is_partial(&tally, 2, &least) || least >= 2);
    sent = rv == 0 ? out.n_bytes : 0;
    chat_answer_over(a);
    chunkq_deinit(&out);
    chat_answer_free(a);
    return sent;
}

/* A server may send a JSON document in place of a stream. Events without fields before it are
 * forwarded if they arrive earlier and dropped if they arrive with it; clients ignore them. */
static bool may_be_late_document(struct slice s)
{
    const size_t name_bytes_max = sizeof "\xef\xbb\xbf"
                                         "event" -
                                  1;

    for (size_t i = 0, line = 0; i < s.n; i++) {
        if (i - line <= name_bytes_max && (s.p[i] == ':' || (s.p[i] == '{' && i == line))) {
            return i > 0 && s.p[i] == '{';
        }
        line = s.p[i] == '\n' || s.p[i] == '\r' ? i + 1 : line;
    }
    return false;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    struct block *b = block_new(n + 1);

    memcpy(b->data, data, n);
    fuzz_variant(DIALECT_OPENAI, b, n);
    fuzz_variant(DIALECT_ANTHROPIC, b, n);
    for (int d = 0; d < DIALECT_N_; d++) {
        fuzz_request((enum dialect)d, b, n);
        for (int stream = 0; stream < 2; stream++) {
            size_t whole = fuzz_answer((enum dialect)d, stream != 0, b, n, n, false);
            size_t split = fuzz_answer((enum dialect)d, stream != 0, b, n, n / 2, false);
            ASSERT(split == whole || (stream != 0 && may_be_late_document(slice_of(b->data, n))));
            ASSERT(split == fuzz_answer((enum dialect)d, stream != 0, b, n, n / 2, true));
        }
    }
    block_unref(b);
    return 0;
}

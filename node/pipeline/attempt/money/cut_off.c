#include "node/pipeline/attempt/money/cut_off.h"

#include "base/mem.h"
#include "node/policy/cache/content.h"

#define CUT_OFF_ID_TAG 0x6375746f6666ull /* Other ids are hashes, so any constant will do. */
#define CUT_OFF_MS_MAX (1ll << 45)
/* Some providers stop a little short of the limit. */
#define CUT_OFF_SHORT_PART 10

static struct sip_id cut_off_id(uint64_t acct)
{
    return (struct sip_id){{acct, CUT_OFF_ID_TAG}};
}

static void cut_off_store(struct attempt *a, uint64_t acct, int64_t mark)
{
    counts_put(survey_counts(a->worker->gov), cut_off_id(acct), mark, false,
               loop_now_ms(a->worker->loop));
}

/* --- the next request --- */

/* If the survey is full, the mark replaces the shortest prefix that has messages. */
static size_t cut_off_slot(const struct attempt_sizing *s)
{
    return s->prompt.prefixes->n < SURVEY_IDS_MAX ? s->prompt.prefixes->n : 1;
}

size_t cut_off_survey_ids(const struct attempt_sizing *s, struct sip_id ret[SURVEY_IDS_MAX])
{
    const size_t n = s->prompt.prefixes->n;

    memcpy(ret, s->prompt.prefixes->ids, n * sizeof *ret);
    ret[cut_off_slot(s)] = cut_off_id(s->budget->acct);
    return n + (cut_off_slot(s) == n);
}

void cut_off_on_survey(struct attempt_sizing *s)
{
    int64_t *mark = &s->demand.tokens[cut_off_slot(s)];

    if (*mark > 0 && *mark % 2 == 0) {
        s->cut_off.budget = s->budget;
        s->cut_off.mark = *mark;
    } else if (s->cut_off.budget == s->budget) {
        s->cut_off.budget = NULL; /* Another request has been faster. */
    }
    s->attempt->admission.takes_all = s->cut_off.budget != NULL;
    *mark = -1;
}

/* --- the response --- */

struct cut_off_watch {
    struct attempt *attempt;
    uint64_t acct;
    bool is_decided;
};

/* Only streamed reasoning is read as it passes. A piece that is too large for that has no text. */
static bool cut_off_has_text(const struct attempt *a, const struct chunkq *q)
{
    struct body_tree *tree;
    char *text;
    bool has;

    if (q->n_bytes == 0 || borrow_is_large(q->n_bytes)) {
        return false;
    }
    text = mem_alloc(q->n_bytes);
    (void)chunkq_peek(q, 0, text, q->n_bytes);
    if (a->stream) {
        has = cache_stream_has_content(slice_of(text, q->n_bytes));
    } else {
        tree = body_tree_parse(slice_of(text, q->n_bytes));
        has = cache_document_has_content(body_tree_root(tree));
        body_tree_free(tree);
    }
    mem_free(text);
    return has;
}

static void cut_off_on_output(void *state, const struct chunkq *q)
{
    struct cut_off_watch *w = state;
    struct attempt *a = w->attempt;
    const uint64_t limit = (uint64_t)a->admission.facts.output;
    const bool is_cut =
        chat_answer_usage(a->relay.parser)->output_tokens >= limit - limit / CUT_OFF_SHORT_PART;

    if (w->is_decided || (!a->stream && !is_cut)) {
        return;
    }
    w->is_decided = cut_off_has_text(a, q);
    if (is_cut && !w->is_decided) {
        w->is_decided = true;
        cut_off_store(a, w->acct, 2 * (CUT_OFF_MS_MAX - loop_cluster_ms(a->worker->loop)));
    }
}

void cut_off_on_reserved(struct attempt_sizing *s)
{
    static const struct response_filter filter = {.on_output = cut_off_on_output};
    struct attempt *a = s->attempt;
    const struct view_budget *lowered_for = a->admission.lowered_for;

    /* A request whose own limit fits has had no use for it. */
    if (s->cut_off.budget != NULL &&
        (lowered_for != NULL || clamp_chooses(&a->admission, s->cut_off.budget))) {
        cut_off_store(a, s->cut_off.budget->acct, s->cut_off.mark - 1);
    }
    if (lowered_for != NULL) {
        struct cut_off_watch *w = response_filter_add(a, &filter, sizeof *w);

        w->attempt = a;
        w->acct = lowered_for->acct;
    }
}

/* What a finished review yields: its verdict, the edited document, notes and tags. */
#include "node/policy/guardrails/adapters/edits.h"
#include "node/policy/guardrails/finding.h"
#include "node/policy/review/review_internal.h"

#define EDITS_BYTES_MAX (256u << 20)

static void review_note_tags(const struct review_check *c, struct buf *notes)
{
    const struct adapter_verdict *v = &c->calls[0].verdict;

    buf_printf(notes, "%sThe guardrail %.*s returned", notes->n > 0 ? " " : "",
               SLICE_FMT(guard_rules_name(c->rules)));
    for (size_t i = 0; i < v->n_tags; i++) {
        buf_printf(notes, "%s tag.%.*s=%.*s", i > 0 ? "," : "", SLICE_FMT(v->tags[i].key),
                   SLICE_FMT(v->tags[i].value));
    }
    buf_add_str(notes, v->n_tags > 0 ? "." : " no tags.");
}

const struct spec_kv *review_tags(const struct review *r, size_t *ret_n, struct buf *notes)
{
    struct spec_kv *all = NULL;

    *ret_n = 0;
    for (const struct review_check *c = r->checks; c != NULL; c = c->next) {
        *ret_n += c->calls[0].verdict.n_tags;
        if (notes != NULL && check_routes(c) && c->over && c->failure == NULL) {
            review_note_tags(c, notes);
        }
    }
    if (*ret_n == 0) {
        return NULL;
    }
    all = arena_alloc(r->query.guard->arena, *ret_n * sizeof *all);
    *ret_n = 0;
    for (const struct review_check *c = r->checks; c != NULL; c = c->next) {
        for (size_t i = 0; i < c->calls[0].verdict.n_tags; i++) {
            all[(*ret_n)++] = c->calls[0].verdict.tags[i];
        }
    }
    return all;
}

static void review_note(const struct review_check *c, struct buf *notes)
{
    struct slice name = guard_rules_name(c->rules);

    if (c->failure != NULL) {
        buf_printf(notes, "%sThe guardrail %.*s got no verdict and failed %s: %s.",
                   notes->n > 0 ? " " : "", SLICE_FMT(name), check_refuses(c) ? "closed" : "open",
                   c->failure);
    } else if (c->unread != NULL) {
        buf_printf(notes, "%sThe guardrail %.*s did not check an image: %s.",
                   notes->n > 0 ? " " : "", SLICE_FMT(name), c->unread);
    }
}

static void review_report_skips(const struct review_check *c)
{
    if (c->failure != NULL) {
        check_report_skip(c, c->lacks_label ? COVERAGE_CHECK_BARRED : COVERAGE_CHECK_FAILED);
    } else if (c->unread != NULL) {
        check_report_skip(c, COVERAGE_UNINSPECTABLE);
    }
}

/* Records the spans of a check that logs, and appends those of any other to @edits. A span in a
 * call is also in the texts that the call consists of. */
static void review_collect(const struct review_check *c, struct buf *edits)
{
    for (size_t i = 0; i < c->n_calls; i++) {
        for (const struct adapter_span *s = c->calls[i].verdict.spans; s != NULL; s = s->next) {
            struct edit edit = {s, check_match(c, SPEC_GUARD_REDACT, s->what)};
            if (s->index != SIZE_MAX && check_only_logs(c)) {
                (void)finding_add(c->review->query.guard, &edit.match);
            } else if (s->index != SIZE_MAX) {
                buf_add(edits, &edit, sizeof edit);
            }
        }
    }
}

static bool review_edits_fixed(const struct guard_texts *texts, const struct slice *edited)
{
    for (size_t i = 0; texts->definitions && i < texts->n; i++) {
        if (texts->info[i].place.is_fixed && !slice_eq(edited[i], texts->of[i])) {
            return true;
        }
    }
    return false;
}

enum review_verdict review_write_document(struct review *r, struct buf *out)
{
    const bool full = r->edits.full;
    const struct slice *edited = edits_apply(r->query.guard, &r->content, (void *)r->edits.p,
                                             r->edits.n / sizeof(struct edit));

    buf_deinit(&r->edits);
    if (edited == NULL) {
        return REVIEW_REFUSED;
    }
    if (review_edits_fixed(&r->content.texts, edited)) {
        r->query.guard->blocked_by = review_find(r->query.guard, r->side, false);
        r->query.guard->what = "text that cannot be redacted from a tool's name or a schema";
        return REVIEW_REFUSED;
    }
    if (!full && guard_texts_write(r->query.kind, r->query.doc, &r->content.texts, edited, out)) {
        return REVIEW_REWRITTEN;
    }
    if (!full && !out->full) {
        return REVIEW_ALLOWED; /* Nothing has changed. */
    }
    r->query.guard->blocked_by = review_find(r->query.guard, r->side, false);
    r->query.guard->what = "too much to redact";
    return REVIEW_REFUSED;
}

enum review_verdict review_end(struct review *r, struct buf *out, struct buf *notes)
{
    enum review_verdict verdict = REVIEW_ALLOWED;
    struct guard_context *guard = r->query.guard;

    review_stop(r);
    buf_init(&r->edits, EDITS_BYTES_MAX);
    for (const struct review_check *c = r->checks; c != NULL && verdict == REVIEW_ALLOWED;
         c = c->next) {
        struct guard_match m = check_match(c, SPEC_GUARD_BLOCK, c->blocked);
        if (!c->over) {
            continue;
        }
        review_note(c, notes);
        if (c->blocked != NULL && !finding_add(guard, &m)) {
            verdict = REVIEW_REFUSED;
        } else if (check_refuses(c)) {
            verdict = REVIEW_FAILED;
            guard->blocked_by = c->rules;
            guard->what = c->failure;
            guard->lacks_label = c->lacks_label;
        } else {
            review_report_skips(c);
            review_collect(c, &r->edits);
        }
    }
    if (verdict == REVIEW_ALLOWED && r->edits.n > 0) {
        return r->query.read_later != NULL ? REVIEW_REWRITTEN : review_write_document(r, out);
    }
    buf_deinit(&r->edits);
    return verdict;
}

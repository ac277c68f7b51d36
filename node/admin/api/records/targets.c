/* Explains a request: each target that was skipped, tried or raced, and why. The record has the
 * calls that failed, the targets that health moved back, and the one that served. */
#include "base/json.h"
#include "base/text/mask.h"
#include "base/wording/cure.h"
#include "node/admin/api/records/queries.h"
#include "node/pipeline/request/record/held_row.h"
#include "node/telemetry/formats/export.h"

struct explained {
    const struct row *row;
    bool shows_texts; /* An error can quote a prompt. */
    struct arena arena;
    struct jsonw *w;
};

static struct slice targets_text(yyjson_val *of, const char *key)
{
    return json_slice(yyjson_obj_get(of, key));
}

static void targets_begin(struct explained *e, struct slice provider, struct slice model,
                          struct slice variant, const char *outcome)
{
    jsonw_obj(e->w);
    jsonw_kstr(e->w, "target",
               arena_printf(&e->arena, "%.*s/%.*s%.*s", SLICE_FMT(provider), SLICE_FMT(model),
                            SLICE_FMT(variant)));
    jsonw_kstr(e->w, "outcome", outcome);
}

static void targets_write_skipped(struct explained *e, yyjson_val *skipped)
{
    static const char *const reasons[][2] = {
        {"circuit_breaker", "its circuit breaker was open"},
        {"cooldown", "it was cooling down after a rate limit"},
        {"silence", "it had stopped responding"},
        {"degraded", "it was failing or stalling on many requests"},
        {"probe", "the request tested whether another target had recovered"}};
    const struct slice code = targets_text(skipped, "error");

    targets_begin(e, targets_text(skipped, "provider"), targets_text(skipped, "model"), SLICE(""),
                  "skipped");
    jsonw_kslice(e->w, "code", code);
    for (size_t i = 0; i < ARRAY_LEN(reasons); i++) {
        if (slice_eq(code, slice_str(reasons[i][0]))) {
            jsonw_kstr(e->w, "why", reasons[i][1]);
        }
    }
    jsonw_obj_end(e->w);
}

/* Like the record's `why`, it must show no secret, and no command that a client has planted. */
static void targets_write_text(struct explained *e, const char *key, struct slice text)
{
    if (text.n > 0 && e->shows_texts) {
        char *copy = arena_strdup(&e->arena, text);

        mask_in_place(copy);
        jsonw_kstr(e->w, key, cure_is_imitated(copy) ? cure_disarm(copy) : copy);
    }
}

static void targets_write_failure(struct explained *e, yyjson_val *f)
{
    const bool is_listed = yyjson_obj_get(f, "code") != NULL;
    const struct slice code = targets_text(f, is_listed ? "code" : "error");
    const uint64_t status = yyjson_get_uint(yyjson_obj_get(f, "status"));
    const char *outcome = slice_eq(code, SLICE(HELD_ROW_UNANSWERED)) ? "raced" : "failed";

    /* Earlier releases marked no attempt as skipped, but named no provider if all were. */
    if (yyjson_is_true(yyjson_obj_get(f, "skipped")) ||
        (e->row->provider.n == 0 && e->row->code.n > 0)) {
        outcome = "skipped";
    }
    targets_begin(e, targets_text(f, "provider"), targets_text(f, "model"),
                  targets_text(f, "variant"), outcome);
    if (status > 0) {
        jsonw_ku64(e->w, "status", status);
    }
    jsonw_kslice(e->w, "code", code);
    targets_write_text(e, "why", targets_text(f, "reason"));
    targets_write_text(e, "message", targets_text(f, "message"));
    jsonw_ku64(e->w, "end_us", yyjson_get_uint(yyjson_obj_get(f, "end_us")));
    jsonw_obj_end(e->w);
}

/* The call that the record itself stands for. */
static void targets_write_own(struct explained *e)
{
    const struct row *r = e->row;

    targets_begin(e, r->provider, r->model, SLICE(""),
                  r->code.n == 0 && r->status < 400 ? "served" : "failed");
    jsonw_ku64(e->w, "status", r->status);
    if (r->code.n > 0) {
        jsonw_kslice(e->w, "code", r->code);
    }
    jsonw_ku64(e->w, "end_us", r->total_us);
    jsonw_obj_end(e->w);
}

/* The record's own call is the first attempt that has not failed. After a race, others follow it.
 * An attempt that went on with another credential has failures too. */
static void targets_write_attempts(struct explained *e, yyjson_val *failures)
{
    const struct row *r = e->row;
    bool has_own = r->provider.n > 0;
    uint64_t latest = 0;
    yyjson_val *f;
    size_t i, n;

    yyjson_arr_foreach(failures, i, n, f)
    {
        const uint64_t number = yyjson_get_uint(yyjson_obj_get(f, "attempt"));

        if (has_own && number > latest + 1) {
            targets_write_own(e);
            has_own = false;
        }
        latest = number > latest ? number : latest;
        targets_write_failure(e, f);
    }
    if (has_own && (latest < r->attempts || (r->code.n == 0 && r->status < 400))) {
        targets_write_own(e);
    }
}

void queries_write_targets(const struct row *r, bool shows_texts, struct jsonw *w)
{
    struct explained e = {.row = r, .shows_texts = shows_texts, .w = w};
    yyjson_doc *failures = NULL, *meta = NULL;
    yyjson_val *one;
    size_t i, n;

    if (r->kind >= ROW_TRACE || w->out->full ||
        (r->failures.n + r->diverted_from.n == 0 && r->attempts <= 1)) {
        return;
    }
    arena_init(&e.arena, NULL);
    failures = yyjson_read(r->failures.p, r->failures.n, 0);
    meta = yyjson_read(r->meta.p, r->meta.n, 0);
    jsonw_reopen(w);
    jsonw_karr(w, "targets");
    yyjson_arr_foreach(yyjson_obj_get(yyjson_doc_get_root(meta), EXPORT_SKIPPED), i, n, one)
    {
        targets_write_skipped(&e, one);
    }
    /* Early releases listed the attempts only in the metadata. */
    targets_write_attempts(&e, failures != NULL
                                   ? yyjson_doc_get_root(failures)
                                   : yyjson_obj_get(yyjson_doc_get_root(meta), EXPORT_ATTEMPTS));
    jsonw_arr_end(w);
    jsonw_obj_end(w);
    yyjson_doc_free(failures);
    yyjson_doc_free(meta);
    arena_deinit(&e.arena);
}

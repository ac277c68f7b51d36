/* What Claude Code asks a gateway that it has logged in to, besides models: its managed settings,
 * and the budget that its /usage command shows. */
#include "base/clock.h"
#include "base/json.h"
#include "base/log.h"
#include "node/auth/claude_settings.h"
#include "node/auth/oidc.h"
#include "node/gov/view/people/view_personal.h"
#include "node/pipeline/request/req.h"

#define PUSD_PER_CENT 10000000000
#define USAGE_BYTES   4096

static bool claude_accepts(const struct req_worker *w, const struct exchange_request *q)
{
    (void)q;
    return oidc_login(w->oidc) != NULL;
}

static enum step_result claude_respond(struct req *r, struct buf *json)
{
    struct headers h;

    headers_init(&h, r->arena);
    headers_add_static(&h, SLICE("cache-control"), SLICE("no-store"));
    return req_respond_json(r, 200, &h, json);
}

/* The file is read each time, so that a change needs no restart. A broken file must not look like
 * the absence of settings, which would lift them. */
static enum step_result claude_settings(struct req *r)
{
    const char *file = oidc_login(r->worker->oidc)->claude_settings_file;
    struct errmsg err;
    struct buf out;

    if (file == NULL) {
        return req_fail(r, 404, "invalid_request", "This gateway has no managed settings.");
    }
    if (claude_settings_read(file, &out, &err) != 0) {
        buf_deinit(&out);
        LOG_WARN("the managed settings are not usable", LOG_STR("why", err.text));
        return req_fail(r, 503, "overloaded", "The managed settings cannot be read on this node.");
    }
    return claude_respond(r, &out);
}

const struct handler claude_settings_handler = {
    .accepts = claude_accepts, .run = claude_settings, .unlogged = true};

/* --- usage --- */

/* Returns the hard dollar budget with the least left, among those that the caller may see. */
static const struct gov_quota_line *claude_tightest(const struct req *r,
                                                    const struct gov_quota_line *lines, size_t n)
{
    const struct gov_quota_line *tightest = NULL;

    for (const struct gov_quota_line *l = lines; l < lines + n; l++) {
        const struct spec_budget *b = &l->budget->spec;
        if (l->known && b->unit == UNIT_USD && b->mode == SPEC_MODE_HARD &&
            view_personal_sees(r->view, r->caller.key, req_bound_user(r), b) &&
            (tightest == NULL || l->left < tightest->left)) {
            tightest = l;
        }
    }
    return tightest;
}

static void claude_write_budget(struct jsonw *w, const struct gov_quota_line *l)
{
    const enum window_every every = l->budget->spec.window.every;
    const i128 used = i128_max(0, l->limit - l->left);
    const int64_t percent = used < l->limit ? (int64_t)(used * 100 / l->limit) : 100;
    char resets_at[CIVIL_TEXT_BYTES];

    jsonw_key(w, "extra_usage");
    jsonw_obj(w);
    jsonw_kbool(w, "is_enabled", true);
    jsonw_ki64(w, "monthly_limit", (int64_t)(l->limit / PUSD_PER_CENT));
    jsonw_ki64(w, "used_credits", (int64_t)(used / PUSD_PER_CENT));
    jsonw_ki64(w, "utilization", percent);
    jsonw_kstr(w, "currency", "USD");
    jsonw_obj_end(w);
    jsonw_key(w, "limits");
    jsonw_arr(w);
    jsonw_obj(w);
    jsonw_kstr(w, "kind", "spend");
    jsonw_kstr(w, "group",
               every == WINDOW_DAY     ? "daily"
               : every == WINDOW_WEEK  ? "weekly"
               : every == WINDOW_MONTH ? "monthly"
                                       : "other");
    jsonw_ki64(w, "percent", percent);
    jsonw_key(w, "resets_at");
    if (l->resets_at_ms > 0) {
        civil_text(l->resets_at_ms, resets_at);
        jsonw_str(w, resets_at);
    } else {
        jsonw_null(w);
    }
    jsonw_kbool(w, "is_active", true);
    jsonw_obj_end(w);
    jsonw_arr_end(w);
}

static void claude_on_budgets(void *owner, const struct gov_quota_line *lines, size_t n)
{
    struct req *r = owner;
    const struct gov_quota_line *tightest = claude_tightest(r, lines, n);
    struct jsonw w;
    struct buf out;

    r->ctx = NULL;
    buf_init(&out, USAGE_BYTES);
    jsonw_init(&w, &out);
    jsonw_obj(&w);
    if (tightest != NULL) {
        claude_write_budget(&w, tightest);
    } else {
        jsonw_key(&w, "limits");
        jsonw_raw(&w, SLICE("[]"));
    }
    jsonw_obj_end(&w);
    req_resume(r, claude_respond(r, &out));
}

static enum step_result claude_usage(struct req *r)
{
    bool is_truncated;

    if (!req_attribution_read(r)) {
        return STEP_REFUSED;
    }
    r->ctx = gov_quota_of(r->worker->gov, r->view, r->caller.key, &r->caller.attribution,
                          &is_truncated, claude_on_budgets, r);
    return STEP_WAIT;
}

static void claude_cancel(struct req *r)
{
    gov_quota_cancel(r->ctx);
}

const struct handler claude_usage_handler = {
    .accepts = claude_accepts, .run = claude_usage, .cancel = claude_cancel, .unlogged = true};

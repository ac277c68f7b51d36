/* GET /v1/quorate/quota reports what the calling key may use, and what is left of each budget and
 * rate limit that applies to it.
 *
 * Amounts are shown for budgets that name the key, its team or the user that it is bound to. Wider
 * budgets (an org, a model, a user named only in a header) reveal what others spend, so their
 * amounts need `see_amounts`. */
#include "node/endpoints/system/quota.h"

#include "base/clock.h"
#include "base/json.h"
#include "base/jsonw.h"
#include "node/gov/view/people/view_personal.h"
#include "node/gov/view/view_child.h"
#include "node/gov/view/view_permits.h"

#define QUOTA_BYTES_MAX (1u << 20)

struct quota_request {
    struct gov_quota *pending; /* The lookup on the raft loop, or NULL. */
    bool truncated;            /* More budgets apply than can be listed. */
};

static void quota_amount(struct jsonw *w, const char *key, i128 v, enum unit u)
{
    char text[AMOUNT_TEXT_BYTES];

    jsonw_kstr(w, key, amount_text(v, unit_decimals(u), text));
}

static void quota_time(struct jsonw *w, const char *key, int64_t at_ms)
{
    char text[CIVIL_TEXT_BYTES];

    jsonw_key(w, key);
    if (at_ms > 0) {
        civil_text(at_ms, text);
        jsonw_str(w, text);
    } else {
        jsonw_null(w);
    }
}

/* What can still be borrowed reveals the pool's amounts. */
static void quota_sources(struct jsonw *w, const struct req *r, const struct gov_quota_line *l)
{
    const struct spec_budget *b = &l->budget->spec;

    if (l->carry > 0 || l->granted != 0) {
        quota_amount(w, "stated_limit", l->stated, b->unit);
        quota_amount(w, "carry", l->carry, b->unit);
        quota_amount(w, "granted", l->granted, b->unit);
    }
    if (b->borrow.max > 0) {
        jsonw_kobj(w, "borrow");
        jsonw_kslice(w, "from", b->borrow.from);
        quota_amount(w, "max", b->borrow.max, b->unit);
        quota_amount(w, "borrowed", l->borrowed, b->unit);
        if (r->caller.key->spec.see_amounts) {
            quota_amount(w, "available", l->borrowable, b->unit);
        }
        jsonw_obj_end(w);
    }
}

static void quota_budget(struct jsonw *w, const struct req *r, const struct gov_quota_line *l)
{
    const struct spec_budget *b = &l->budget->spec;
    /* Whoever can spend a customer's credit may see what is left of it. */
    const bool is_shown =
        l->known && ((b->prepaid && b->each.n + b->of.n > 0) ||
                     view_personal_sees(r->view, r->caller.key, req_bound_user(r), b));
    char window[WINDOW_TEXT_BYTES];

    jsonw_obj(w);
    jsonw_kstr(w, "name", l->name);
    jsonw_kstr(w, "scope", l->scope);
    jsonw_kstr(w, "unit", unit_name(b->unit));
    jsonw_kstr(w, "mode", spec_mode_name(b->mode));
    jsonw_kstr(w, "window", window_text(b->window.every, b->window.rolling_ms, window));
    if (b->clamp) {
        jsonw_kbool(w, "clamp", true);
    }
    if (b->allowance > 0) {
        jsonw_kbool(w, "hosted_tools", true);
    }
    if (budget_allows(b) == ALLOWANCE_ALL) {
        jsonw_kbool(w, "allowance", true);
    }
    if (b->prepaid) {
        jsonw_kbool(w, "prepaid", true);
    }
    if (b->prepaid && is_shown) {
        quota_amount(w, "balance", l->left, b->unit);
    }
    if (is_shown) {
        quota_amount(w, "limit", l->limit, b->unit);
        quota_amount(w, "remaining", i128_max(0, l->left), b->unit);
        quota_sources(w, r, l);
    } else {
        jsonw_key(w, "limit");
        jsonw_null(w);
        jsonw_key(w, "remaining");
        jsonw_null(w);
    }
    jsonw_kbool(w, "exhausted", l->known && l->left <= 0 && l->borrowable == 0);
    quota_time(w, "resets_at", l->resets_at_ms);
    jsonw_obj_end(w);
}

struct quota_rates {
    struct jsonw *w;
    const struct req *r;
};

/* `remaining` is that of the response headers, which have none for concurrency. */
static void quota_rate(void *arg, const struct view_caller_rate *rate)
{
    const struct quota_rates *q = arg;
    const struct spec_budget *spec = &rate->of->spec;
    const struct permit_path one = {{rate->permit}, 1};
    struct permit_view v = {.remaining = rate->limit};
    struct jsonw *w = q->w;

    jsonw_obj(w);
    jsonw_kslice(w, "name", spec->of.n > 0 ? spec->of : rate->of->name);
    jsonw_kstr(w, "rate", permit_meter_name(rate->meter));
    jsonw_ki64(w, "limit", rate->limit);
    jsonw_key(w, "remaining");
    if (rate->permit == NULL ||
        permit_path_tightest(gov_permits(q->r->worker->gov), &one, permit_unit(rate->meter), &v)) {
        jsonw_i64(w, v.remaining);
    } else {
        jsonw_null(w);
    }
    if (spec->match.model.n > 0) {
        jsonw_kslice(w, "model", spec->match.model);
    }
    if (spec->match.provider.n > 0) {
        jsonw_kslice(w, "provider", spec->match.provider);
    }
    if (rate->queue_ms > 0) {
        jsonw_ku64(w, "queue_ms", rate->queue_ms);
    }
    jsonw_obj_end(w);
}

/* --- the response --- */

static void quota_models(struct jsonw *w, const char *name, const struct slice *patterns, size_t n)
{
    jsonw_key(w, name);
    jsonw_arr(w);
    for (size_t i = 0; i < n; i++) {
        jsonw_slice(w, patterns[i]);
    }
    jsonw_arr_end(w);
}

static void quota_key(struct jsonw *w, const struct view *v, const struct view_key *k)
{
    const struct view_team *team = view_team_find(v, k);
    const bool has_team_models = team != NULL && team->models.given;
    const int64_t output_max = view_key_output_max(v, k);

    jsonw_key(w, "key");
    jsonw_obj(w);
    jsonw_kslice(w, "id", k->id);
    if (k->child != NULL) {
        jsonw_kslice(w, "child", k->child->id);
    }
    if (team != NULL) {
        jsonw_kslice(w, "team", team->name);
    }
    if (team != NULL && team->org.n > 0) {
        jsonw_kslice(w, "org", team->org);
    }
    if (k->user.n > 0 || k->spec.has_end_users) {
        jsonw_kslice(w, "user", spec_key_owner(&k->spec));
    }
    if (spec_key_limits_models(&k->spec)) {
        quota_models(w, "models", k->spec.models, k->spec.n_models);
    } else if (has_team_models) {
        quota_models(w, "models", team->models.of, team->models.n);
    } else {
        jsonw_key(w, "models"); /* null means all models. */
        jsonw_null(w);
    }
    if (has_team_models) {
        quota_models(w, "team_models", team->models.of, team->models.n);
    }
    if (output_max > 0) {
        jsonw_ki64(w, "max_output_tokens", output_max);
    }
    quota_time(w, "expires_at", k->spec.expires_ms);
    jsonw_obj_end(w);
}

void quota_write(const struct req *r, const struct gov_quota_line *lines, size_t n, bool truncated,
                 struct buf *out)
{
    struct jsonw w;

    jsonw_init(&w, out);
    jsonw_obj(&w);
    jsonw_kstr(&w, "object", "quota");
    quota_key(&w, r->view, r->caller.key);
    jsonw_key(&w, "budgets");
    jsonw_arr(&w);
    for (size_t i = 0; i < n; i++) {
        quota_budget(&w, r, &lines[i]);
    }
    jsonw_arr_end(&w);
    jsonw_karr(&w, "limits");
    truncated = !view_caller_rates(r->view, r->caller.key, &r->caller.attribution, quota_rate,
                                   &(struct quota_rates){&w, r}) ||
                truncated;
    jsonw_arr_end(&w);
    if (truncated) {
        jsonw_kbool(&w, "more", true);
    }
    jsonw_obj_end(&w);
}

static void quota_on_lines(void *owner, const struct gov_quota_line *lines, size_t n)
{
    struct req *r = owner;
    struct quota_request *q = r->ctx;
    struct headers h;
    struct buf out;

    q->pending = NULL;
    buf_init(&out, QUOTA_BYTES_MAX);
    quota_write(r, lines, n, q->truncated, &out);
    headers_init(&h, r->arena);
    headers_add_static(&h, SLICE("cache-control"), SLICE("no-store"));
    req_resume(r, req_respond_json(r, 200, &h, &out));
}

static enum step_result quota_run(struct req *r)
{
    struct quota_request *q;

    if (!req_attribution_read(r)) {
        return STEP_REFUSED;
    }
    q = r->ctx = arena_zalloc(r->arena, sizeof *q);
    q->pending = gov_quota_of(r->worker->gov, r->view, r->caller.key, &r->caller.attribution,
                              &q->truncated, quota_on_lines, r);
    return STEP_WAIT;
}

static void quota_cancel(struct req *r)
{
    struct quota_request *q = r->ctx;

    gov_quota_cancel(q->pending);
}

const struct handler quota_handler = {.run = quota_run, .cancel = quota_cancel, .unlogged = true};

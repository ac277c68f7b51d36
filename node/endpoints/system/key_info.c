/* LiteLLM's GET /key/info, for the calling key alone. */
#include "node/endpoints/system/key_info.h"

#include "base/crypto.h"
#include "node/endpoints/system/key_report.h"
#include "node/gov/view/people/view_personal.h"
#include "node/gov/view/view_child.h"
#include "node/telemetry/formats/url_params.h"

static struct slice key_info_hash(const struct req *r)
{
    char hex[2 * SHA256_BYTES + 1];
    uint8_t hash[SHA256_BYTES];

    crypto_sha256(r->caller.secret, hash);
    hex_encode(hash, sizeof hash, hex);
    return arena_slice(r->arena, slice_str(hex));
}

static bool key_info_is_own(const struct req *r, const struct gov_quota_line *l)
{
    const struct view_key *k = r->caller.key;

    return l->known && (k->child != NULL ? l->budget == k->child->budget
                                         : litellm_key_owns(&l->budget->spec) &&
                                               view_personal_sees(r->view, k, req_bound_user(r),
                                                                  &l->budget->spec));
}

/* LiteLLM has one budget for a key, so this prefers a hard one, and then the one with less left. */
static bool key_info_is_tighter(const struct gov_quota_line *a, const struct gov_quota_line *b)
{
    const bool is_hard = a->budget->spec.mode == SPEC_MODE_HARD;

    return is_hard == (b->budget->spec.mode == SPEC_MODE_HARD) ? a->left < b->left : is_hard;
}

struct litellm_key_budget key_info_budget(struct req *r, const struct gov_quota_line *lines,
                                          size_t n)
{
    const struct gov_quota_line *best = NULL;

    r->ctx = NULL;
    for (const struct gov_quota_line *l = lines; l < lines + n; l++) {
        if (key_info_is_own(r, l) && (best == NULL || key_info_is_tighter(l, best))) {
            best = l;
        }
    }
    if (best == NULL) {
        return (struct litellm_key_budget){0};
    }
    return (struct litellm_key_budget){
        arena_dup(r->arena, &best->budget->spec, sizeof best->budget->spec), best->limit,
        best->limit - best->left, best->resets_at_ms};
}

static void key_info_on_lines(void *owner, const struct gov_quota_line *lines, size_t n)
{
    static const struct spec_annotations none;
    struct req *r = owner;
    const struct view_key *k = r->caller.key;
    /* The annotations are about the key's holder, not about those who act through it. */
    const bool is_holder = k->child == NULL && r->caller.access_token.n == 0;
    const struct litellm_key_budget budget = key_info_budget(r, lines, n);
    struct jsonw w;
    struct buf out;

    buf_init(&out, KEY_REPORT_BYTES_MAX);
    jsonw_init_obj(&w, &out);
    jsonw_kslice(&w, "key", key_info_hash(r));
    jsonw_kobj(&w, "info");
    litellm_key_write(&w, r->view, k, is_holder ? &k->spec.annotations : &none, req_bound_user(r));
    litellm_key_write_budget(&w, &budget);
    jsonw_obj_end(&w);
    jsonw_obj_end(&w);
    req_resume(r, key_report_respond(r, &out));
}

static enum step_result key_info_run(struct req *r)
{
    const struct url_params query = url_params_read(exchange_request(r->exchange)->query, r->arena);
    const struct slice wanted = url_params_get(&query, SLICE("key"));

    if (wanted.n > 0 && !slice_eq(wanted, r->caller.secret) &&
        !slice_eq(wanted, key_info_hash(r))) {
        return req_fail(r, 403, "not_allowed",
                        "A key may read only its own information. Omit the parameter `key`.");
    }
    return key_info_ask(r, key_info_on_lines);
}

enum step_result key_info_ask(struct req *r, gov_quota_cb done)
{
    bool is_truncated;

    if (!req_attribution_read(r)) {
        return STEP_REFUSED;
    }
    r->ctx = gov_quota_of(r->worker->gov, r->view, r->caller.key, &r->caller.attribution,
                          &is_truncated, done, r);
    return STEP_WAIT;
}

void key_info_cancel(struct req *r)
{
    gov_quota_cancel(r->ctx);
}

const struct handler key_info_handler = {
    .has_dialect = true, .dialect = DIALECT_OPENAI, .run = key_info_run, .cancel = key_info_cancel};

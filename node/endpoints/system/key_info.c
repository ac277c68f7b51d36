/* LiteLLM's GET /key/info, for the calling key alone. */
#include "base/crypto.h"
#include "node/gov/view/people/view_personal.h"
#include "node/gov/view/view_child.h"
#include "node/pipeline/request/req.h"
#include "node/policy/litellm/litellm_key.h"
#include "node/telemetry/formats/url_params.h"

#define KEY_INFO_BYTES_MAX (1u << 20)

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

static void key_info_on_lines(void *owner, const struct gov_quota_line *lines, size_t n)
{
    static const struct spec_annotations none;
    struct req *r = owner;
    const struct view_key *k = r->caller.key;
    /* The annotations are about the key's holder, not about those who act through it. */
    const bool is_holder = k->child == NULL && r->caller.access_token.n == 0;
    const struct gov_quota_line *best = NULL;
    struct litellm_key_budget budget = {0};
    struct headers h;
    struct jsonw w;
    struct buf out;

    r->ctx = NULL;
    for (const struct gov_quota_line *l = lines; l < lines + n; l++) {
        if (key_info_is_own(r, l) && (best == NULL || key_info_is_tighter(l, best))) {
            best = l;
            budget = (struct litellm_key_budget){&l->budget->spec, l->limit, l->limit - l->left,
                                                 l->resets_at_ms};
        }
    }
    buf_init(&out, KEY_INFO_BYTES_MAX);
    jsonw_init_obj(&w, &out);
    jsonw_kslice(&w, "key", key_info_hash(r));
    jsonw_kobj(&w, "info");
    litellm_key_write(&w, r->view, k, is_holder ? &k->spec.annotations : &none, req_bound_user(r));
    litellm_key_write_budget(&w, &budget);
    jsonw_obj_end(&w);
    jsonw_obj_end(&w);
    headers_init(&h, r->arena);
    headers_add_static(&h, SLICE("cache-control"), SLICE("no-store"));
    req_resume(r, req_respond_json(r, 200, &h, &out));
}

static enum step_result key_info_run(struct req *r)
{
    const struct url_params query = url_params_read(exchange_request(r->exchange)->query, r->arena);
    const struct slice wanted = url_params_get(&query, SLICE("key"));
    bool is_truncated;

    if (wanted.n > 0 && !slice_eq(wanted, r->caller.secret) &&
        !slice_eq(wanted, key_info_hash(r))) {
        return req_fail(r, 403, "not_allowed",
                        "A key may read only its own information. Omit the parameter `key`.");
    }
    if (!req_attribution_read(r)) {
        return STEP_REFUSED;
    }
    r->ctx = gov_quota_of(r->worker->gov, r->view, r->caller.key, &r->caller.attribution,
                          &is_truncated, key_info_on_lines, r);
    return STEP_WAIT;
}

static void key_info_cancel(struct req *r)
{
    gov_quota_cancel(r->ctx);
}

const struct handler key_info_handler = {
    .has_dialect = true, .dialect = DIALECT_OPENAI, .run = key_info_run, .cancel = key_info_cancel};

#include "node/admin/alerts/verdict.h"

#include "base/crypto.h"
#include "base/jsonw.h"
#include "raft/state/conditions/fsm_condition.h"

#define VERDICT_GROUP_BYTES_MAX 65536
#define VERDICT_GROUPS_MAX      (CONDITIONS_MAX - 1)
#define VERDICT_TEAM_GROUPS_MAX 50 /* All teams share the events that the cluster keeps. */

struct verdict_work {
    struct verdict verdict;
    struct verdict_change **last;
    struct arena *arena;
    struct buf group;
    bool is_partial;
};

static void verdict_add(struct verdict_work *v, const struct rule *r, struct slice key, bool fires,
                        const struct result_group *g, const i128 *usual)
{
    struct buf details;
    struct jsonw w;

    buf_init(&details, CMD_CONDITION_DETAILS_BYTES_MAX);
    rule_details(r, buf_slice(&v->group), g, usual, &details);
    if (details.full) { /* The event must still name its team. */
        buf_clear(&details);
        rule_details(r, SLICE("{}"), g, usual, &details);
    }
    if (v->is_partial && details.n + 16 <= CMD_CONDITION_DETAILS_BYTES_MAX) {
        jsonw_init(&w, &details);
        jsonw_reopen(&w);
        jsonw_kbool(&w, "partial", true);
        jsonw_obj_end(&w);
    }
    *v->last = arena_alloc(v->arena, sizeof **v->last);
    **v->last = (struct verdict_change){NULL, arena_slice(v->arena, key),
                                        arena_slice(v->arena, buf_slice(&details)), fires};
    v->last = &(*v->last)->next;
    buf_deinit(&details);
}

/* The receivers are part of the key. When they change, the alert resolves for the old ones and
 * fires for the new ones. */
static void verdict_key(struct verdict_work *v, const struct rule *r, const struct result_group *g,
                        uint8_t ret[SHA256_BYTES])
{
    buf_clear(&v->group);
    rule_group(r, g, true, &v->group);
    if (r->spec.team.n + r->spec.webhook.n > 0) {
        buf_printf(&v->group, "%.*s %.*s", SLICE_FMT(r->spec.team), SLICE_FMT(r->spec.webhook));
    }
    crypto_sha256(buf_slice(&v->group), ret);
}

static void verdict_resolve_absent(struct verdict_work *v, const struct rule *r,
                                   const struct strmap_entry *e)
{
    struct rule before = *r;
    yyjson_doc *doc = NULL;
    yyjson_val *was;
    struct jsonw w;

    (void)json_parse_raw_numbers(slice_str(e->value), &doc, NULL);
    was = yyjson_doc_get_root(doc);
    before.spec.team = json_slice(yyjson_obj_get(was, "team"));
    before.spec.webhook = json_slice(yyjson_obj_get(was, "webhook"));
    buf_clear(&v->group);
    jsonw_init(&w, &v->group);
    if (yyjson_obj_get(was, "group") != NULL) {
        spec_write(&w, yyjson_obj_get(was, "group"));
    } else {
        jsonw_raw(&w, SLICE("{}"));
    }
    verdict_add(v, &before, slice_of(e->key, e->key_n), false, NULL, NULL);
    yyjson_doc_free(doc);
}

struct verdict verdict_make(const struct rule *r, const struct usual *usual,
                            const struct result *result, struct strmap *firing, struct arena *arena)
{
    const size_t max = r->spec.team.n > 0 ? VERDICT_TEAM_GROUPS_MAX : VERDICT_GROUPS_MAX;
    struct verdict_work v = {.arena = arena,
                             .is_partial = result->warning != NULL || usual->is_partial};
    uint8_t hash[SHA256_BYTES];
    const struct slice key = slice_of((const char *)hash, sizeof hash);
    size_t n_active = firing->n_live;
    const struct strmap_entry *e;

    v.last = &v.verdict.changes;
    if (v.is_partial) {
        v.verdict.trouble = result->warning != NULL
                                ? arena_strdup(arena, slice_str(result->warning))
                                : "Some records of the usual hours could not be read.";
    }
    buf_init(&v.group, VERDICT_GROUP_BYTES_MAX);
    for (size_t i = 0; i < result->n_groups; i++) {
        const struct result_group *g = &result->groups[i];
        i128 value;
        const i128 *known = r->times > 0 && usual_get(usual, r, g, &value) ? &value : NULL;
        bool fires = rule_fires(r, g, known), fired;

        if (fires && r->times > 0 && known == NULL) {
            v.verdict.has_unknown = true;
            fires = false;
        }
        if (!fires && firing->n_live == 0) {
            continue;
        }
        verdict_key(&v, r, g, hash);
        fired = strmap_remove(firing, key) != NULL;
        fires = fired ? rule_persists(r, g, known) : fires;
        /* Missing rows can make a measure look low, but they seldom make it look high. */
        if (fires == fired || (result->warning != NULL && !(fires && r->spec.above.n > 0))) {
            continue;
        }
        if (!fires || n_active++ < max) {
            buf_clear(&v.group);
            rule_group(r, g, false, &v.group);
            verdict_add(&v, r, key, fires, g, known);
        } else if (v.verdict.trouble == NULL) {
            v.verdict.trouble =
                arena_printf(arena, "More than %zu groups fire. The others are not reported.", max);
        }
    }
    for (size_t i = 0; result->warning == NULL && (e = strmap_next(firing, &i)) != NULL;) {
        verdict_resolve_absent(&v, r, e);
    }
    buf_deinit(&v.group);
    return v.verdict;
}

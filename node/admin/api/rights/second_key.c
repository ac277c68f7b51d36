/* A new key must pay, and must stay within what an admin has set on one of the team's keys, its
 * source. It inherits the limits that it does not state, and they count as an admin's from then on.
 * So a team admin can never create a key that may do more than the team's keys could before. */
#include "node/admin/api/rights/second_key.h"

#include "base/body/body.h"
#include "base/clock.h"
#include "base/strmap.h"
#include "node/admin/api/plan.h"
#include "node/admin/api/rights/admin_set.h"

/* The Raft loop has more to do than this. A source that is missed could only allow more. */
#define SECOND_KEY_LOOKS_MAX     1000
#define SECOND_KEY_WARNING_BYTES 2048 /* No further keys are named in a longer one. */

struct second_key_source {
    struct second_key_source *next;
    struct slice id;
    struct key_limits limits;
    struct spec_key bound;
};

static const struct fsm *second_key_fsm(const struct second_key *s)
{
    return plan_fsm(s->call);
}

static bool second_key_team_pays(struct second_key *s)
{
    if (!s->has_credit) {
        s->has_credit = true;
        prepaid_team_read(second_key_fsm(s), s->call->within, &s->call->arena, &s->credit);
        s->pays = prepaid_team_pays(&s->credit);
    }
    return s->pays;
}

/* --- sources --- */

/* A personal key only stands for another one. */
static bool second_key_is_personal(struct slice spec)
{
    return body_type(body_get(body_of_text(spec), "personal")) == BODY_OBJECT;
}

static bool second_key_next(const struct second_key *s, struct slice *id, struct resource *ret)
{
    while (fsm_referrer_next(second_key_fsm(s), KIND_TEAM, s->call->within, KIND_KEY, id)) {
        if (fsm_get(second_key_fsm(s), KIND_KEY, *id, ret) && !second_key_is_personal(ret->spec)) {
            return true;
        }
    }
    return false;
}

static bool second_key_is_revoked(struct slice spec)
{
    return body_type(body_get(body_of_text(spec), "revoked")) == BODY_TRUE;
}

/* A new key is for another user, so it inherits neither the user nor the pins. */
static struct key_limits second_key_heritable(struct second_key *s, const struct resource *key,
                                              struct arena *a)
{
    struct key_limits l = admin_set_limits(s->call, key, a);

    l.of[KEY_LIMIT_USER] = l.of[KEY_LIMIT_PIN] = SLICE("");
    return l;
}

static bool second_key_is_limited(const struct key_limits *l)
{
    bool is = false;

    for (size_t i = 0; i < KEY_LIMIT_N_; i++) {
        is = is || l->of[i].n > 0;
    }
    return is;
}

/* Whether an admin's policy names the key @id, and so would not apply to a second one. */
static bool second_key_is_named(struct second_key *s, struct slice id)
{
    static const enum kind kinds[] = {KIND_BUDGET, KIND_LIMIT, KIND_RATECARD, KIND_GUARDRAIL,
                                      KIND_AUTHORIZER};
    const struct fsm *f = second_key_fsm(s);
    struct resource r;

    for (const enum kind *k = kinds; k < kinds + ARRAY_LEN(kinds); k++) {
        for (struct slice by = SLICE(""); fsm_referrer_next(f, KIND_KEY, id, *k, &by);) {
            if ((*k != KIND_BUDGET && *k != KIND_LIMIT) ||
                (fsm_get(f, *k, by, &r) && admin_set_is_cap(s->call, &r))) {
                return true;
            }
        }
    }
    return false;
}

/* Lists one source for each set of limits, among the keys that are @revoked or not. Returns the
 * number of sets, and one more if a key cannot be a source. */
static size_t second_key_list_sources(struct second_key *s, bool revoked)
{
    struct second_key_source **last = &s->sources;
    struct arena *a = &s->call->arena;
    bool any_named = false, is_free = false;
    struct strmap seen;
    struct resource r;
    size_t n, looks = 0;

    strmap_init(&seen);
    for (struct slice id = SLICE(""); !is_free && second_key_next(s, &id, &r);) {
        struct second_key_source *same;
        struct key_limits l;
        struct slice text;
        bool is_inherited;
        if (second_key_is_revoked(r.spec) != revoked) {
            continue;
        }
        if (!revoked && ++looks > SECOND_KEY_LOOKS_MAX) {
            break;
        }
        if (second_key_is_named(s, id)) {
            any_named = true;
            continue;
        }
        l = second_key_heritable(s, &r, a);
        if (revoked && !second_key_is_limited(&l)) {
            continue; /* It may have been revoked in order to replace it with a limited one. */
        }
        is_inherited = l.is_team_made;
        l.is_team_made = false;
        is_free = !second_key_is_limited(&l);
        text = key_limits_text(&l, a);
        same = strmap_get(&seen, text);
        if (same == NULL) {
            last = is_free ? &s->sources : last; /* No other source matters then. */
            *last = arena_dup(
                a,
                &(struct second_key_source){NULL, arena_slice(a, id), l, key_limits_parse(&l, a)},
                sizeof **last);
            (void)strmap_put(&seen, text, *last);
            last = &(*last)->next;
        } else if (!is_inherited) {
            same->id = arena_slice(a, id); /* Messages name a key that an admin has limited. */
        }
    }
    n = seen.n_live + any_named;
    strmap_deinit(&seen);
    return n;
}

/* Revoking the last key must not lift its limits, so revoked keys count if there are no others. If
 * they differ, the team could choose an older and wider one, and only an admin can add a key. */
static void second_key_find_sources(struct second_key *s)
{
    if (!s->has_sources && second_key_list_sources(s, false) == 0) {
        const size_t n = second_key_list_sources(s, true);
        if (n == 0) {
            s->sources = arena_zalloc(&s->call->arena, sizeof *s->sources);
        } else if (n > 1) {
            s->sources = NULL;
        }
    }
    s->has_sources = true;
}

/* --- a new key --- */

/* Returns how many limits the key would inherit from @from. Returns -1, with the field that is in
 * the way, if it states a wider one or would be unusable. */
static int second_key_fit(const struct second_key_source *from, const struct key_limits *stated,
                          const struct spec_key *key, enum key_limit *ret_field)
{
    const int64_t now_ms = clock_cluster_ms(clock_system());
    int n = 0;

    for (enum key_limit i = 0; i < KEY_LIMIT_N_; i++) {
        if (from->limits.of[i].n == 0 || key_limits_within(key, &from->bound, i)) {
            continue;
        }
        if (stated->of[i].n > 0 || i == KEY_LIMIT_DISABLED ||
            (i == KEY_LIMIT_EXPIRES && from->bound.expires_ms <= now_ms)) {
            *ret_field = i;
            return -1;
        }
        n++;
    }
    return n;
}

static void second_key_inherit(struct call *c, struct cmd_resource_op *op,
                               const struct second_key_source *from, const struct spec_key *key)
{
    const char *fields = "";

    for (enum key_limit i = 0; i < KEY_LIMIT_N_; i++) {
        if (from->limits.of[i].n > 0 && !key_limits_within(key, &from->bound, i)) {
            op->spec = admin_set_member(c, op->spec, key_limits_name(i), from->limits.of[i]);
            fields = arena_printf(&c->arena, "%s%s%s", fields, fields[0] != 0 ? ", " : "",
                                  key_limits_name(i));
        }
    }
    if (fields[0] != 0 && c->change.warning.n < SECOND_KEY_WARNING_BYTES) {
        c->change.warning = slice_str(arena_printf(
            &c->arena, "%.*s%skey %.*s inherits what an admin has set on the key %.*s: %s",
            SLICE_FMT(c->change.warning), c->change.warning.n > 0 ? "; " : "", SLICE_FMT(op->name),
            SLICE_FMT(from->id), fields));
    }
}

static bool second_key_refuse(struct call *c, struct slice key, const char *why)
{
    call_error(c, 403, "forbidden", "key %.*s: the team %.*s buys credit, and %s. Ask an admin.",
               SLICE_FMT(key), SLICE_FMT(c->within), why);
    return false;
}

bool second_key_create(struct second_key *s, struct cmd_resource_op *op, struct key_limits *ret)
{
    struct call *c = s->call;
    const struct key_limits stated = key_limits_read(op->spec, &c->arena);
    const struct spec_key key = key_limits_parse(&stated, &c->arena);
    const struct second_key_source *best = NULL, *missed = NULL;
    enum key_limit field = KEY_LIMIT_MODELS;
    int fewest = KEY_LIMIT_N_;

    *ret = (struct key_limits){0};
    if (!second_key_team_pays(s)) {
        return true;
    }
    if (!prepaid_key_pays(&s->credit, op->name, op->spec)) {
        return second_key_refuse(c, op->name, "no prepaid budget would cover this key");
    }
    second_key_find_sources(s);
    for (const struct second_key_source *from = s->sources; from != NULL; from = from->next) {
        const int n = second_key_fit(from, &stated, &key, &field);
        if (n < 0) {
            missed = from;
        } else if (n < fewest) {
            best = from;
            fewest = n;
        }
    }
    if (best == NULL) {
        return second_key_refuse(
            c, op->name,
            missed == NULL
                ? "this key would escape the limits, budgets, rate cards or guardrails of its keys"
                : arena_printf(&c->arena,
                               "an admin has set %s on its key %.*s to %s, which this key "
                               "would escape",
                               key_limits_name(field), SLICE_FMT(missed->id),
                               key_limits_show(&missed->limits, field, &c->arena)));
    }
    second_key_inherit(c, op, best, &key);
    *ret = best->limits;
    return true;
}

/* --- other changes --- */

bool second_key_may_rebind(struct second_key *s, const struct cmd_resource_op *op,
                           const struct resource *old)
{
    const struct key_limits was = key_limits_read(old->spec, &s->call->arena);
    const struct key_limits is = key_limits_read(op->spec, &s->call->arena);

    if ((slice_eq(was.of[KEY_LIMIT_USER], is.of[KEY_LIMIT_USER]) &&
         slice_eq(was.of[KEY_LIMIT_PIN], is.of[KEY_LIMIT_PIN]) &&
         was.has_end_users == is.has_end_users) ||
        !second_key_team_pays(s) || !prepaid_key_pays(&s->credit, op->name, old->spec) ||
        prepaid_key_pays(&s->credit, op->name, op->spec)) {
        return true;
    }
    return second_key_refuse(s->call, op->name, "no prepaid budget would cover this key");
}

/* Other keys that remain make no difference, because another change may be deleting them. */
bool second_key_binds_others(struct second_key *s, struct slice id)
{
    struct key_limits l;
    struct resource r;

    if (!fsm_get(second_key_fsm(s), KIND_KEY, id, &r) || second_key_is_personal(r.spec) ||
        !second_key_team_pays(s)) {
        return false;
    }
    l = second_key_heritable(s, &r, &s->call->arena);
    return !l.is_team_made && (second_key_is_limited(&l) ||
                               (!s->credit.is_whole && prepaid_key_pays(&s->credit, id, r.spec)));
}

bool second_key_may_delete(struct second_key *s, struct slice id)
{
    return !second_key_binds_others(s, id) ||
           second_key_refuse(s->call, id,
                             "what an admin has set on this key also binds new keys, so you can "
                             "revoke it but not delete it");
}

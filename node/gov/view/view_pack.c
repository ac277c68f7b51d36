/* Entries of a view: an entry and everything that it points at lie in one allocation.
 *
 * A pack goes over the texts and lists of an entry twice: first it counts them, then it moves each
 * to behind the entry. Lists come before texts, so that they are aligned. */
#include <string.h>

#include "base/capacity/memory_count.h"
#include "base/mem.h"
#include "node/gov/view/view_i.h"

struct view_pack {
    char *to; /* NULL: it counts. */
    size_t n;
};

static void *pack_bytes(struct view_pack *p, void *from, size_t n)
{
    void *to = from;

    if (p->to != NULL && n > 0) {
        to = memcpy(p->to + p->n, from, n);
    }
    p->n += n;
    return to;
}

static void pack_text(struct view_pack *p, struct slice *s)
{
    if (s->n == 0) {
        *s = SLICE("");
        return;
    }
    if (p->to != NULL) {
        s->p = memcpy(p->to + p->n, s->p, s->n);
    }
    p->n += s->n;
}

static void pack_texts(struct view_pack *p, struct slice *s, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        pack_text(p, &s[i]);
    }
}

static void pack_kvs(struct view_pack *p, struct spec_kv *kvs, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        pack_text(p, &kvs[i].key);
        pack_text(p, &kvs[i].value);
    }
}

/* --- keys --- */

static void pack_key(struct view_pack *p, struct view_key *k)
{
    struct spec_key *s = &k->spec;

    s->models = pack_bytes(p, s->models, s->n_models * sizeof s->models[0]);
    s->older = pack_bytes(p, s->older, s->n_older * sizeof s->older[0]);
    s->pin_tags = pack_bytes(p, s->pin_tags, s->n_pin_tags * sizeof s->pin_tags[0]);
    s->annotations.of = pack_bytes(p, s->annotations.of, s->annotations.n * sizeof(struct spec_kv));
    s->require_tags = pack_bytes(p, s->require_tags, s->n_require_tags * sizeof s->require_tags[0]);
    s->require.of = pack_bytes(p, s->require.of, s->require.n * sizeof s->require.of[0]);
    s->tools.of = pack_bytes(p, s->tools.of, s->tools.n * sizeof s->tools.of[0]);
    pack_texts(p, s->tools.of, s->tools.n);
    s->allowed_ips.v = pack_bytes(p, s->allowed_ips.v, s->allowed_ips.n * sizeof *s->allowed_ips.v);
    pack_texts(p, s->models, s->n_models);
    pack_kvs(p, s->pin_tags, s->n_pin_tags);
    pack_kvs(p, s->annotations.of, s->annotations.n);
    pack_texts(p, s->require_tags, s->n_require_tags);
    pack_texts(p, s->require.of, s->require.n);
    pack_text(p, &k->id);
    pack_text(p, &s->team);
    pack_text(p, &s->user);
    pack_text(p, &s->owner);
    pack_text(p, &s->oidc_group);
    pack_text(p, &s->pin_user);
    pack_text(p, &s->pin_session);
    pack_text(p, &s->user_header);
    pack_text(p, &s->personal.key);
    pack_text(p, &s->personal.user);
    pack_text(p, &s->personal.group);
    pack_text(p, &s->personal.tie);
    pack_text(p, &s->personal.label);
    k->user = s->user;
}

struct view_mac_entry *view_mac_pack(const uint8_t mac[32], struct slice id)
{
    struct view_mac_entry *e = mem_alloc(sizeof *e + 32 + id.n);

    memcpy(e->bytes, mac, 32);
    memcpy(e->bytes + 32, id.p, id.n);
    pmap_entry_init(&e->e, slice_of(e->bytes, 32));
    e->id = e->bytes + 32;
    e->id_n = id.n;
    return e;
}

struct view_key_entry *view_key_pack(struct slice id, const struct spec_key *spec)
{
    struct view_key key = {.id = id, .spec = *spec};
    struct view_pack p = {NULL, 0};
    struct view_key_entry *e;

    pack_key(&p, &key);
    e = mem_alloc(sizeof *e + p.n);
    p = (struct view_pack){e->bytes, 0};
    pack_key(&p, &key);
    e->pub = key;
    pmap_entry_init(&e->e, e->pub.id);
    return e;
}

/* --- teams --- */

static void pack_team(struct view_pack *p, struct view_team *t)
{
    t->require.of = pack_bytes(p, t->require.of, t->require.n * sizeof t->require.of[0]);
    t->residency.of = pack_bytes(p, t->residency.of, t->residency.n * sizeof t->residency.of[0]);
    t->tools.of = pack_bytes(p, t->tools.of, t->tools.n * sizeof t->tools.of[0]);
    t->models.of = pack_bytes(p, t->models.of, t->models.n * sizeof t->models.of[0]);
    pack_texts(p, t->models.of, t->models.n);
    pack_texts(p, t->tools.of, t->tools.n);
    pack_texts(p, t->require.of, t->require.n);
    pack_texts(p, t->residency.of, t->residency.n);
    pack_text(p, &t->name);
    pack_text(p, &t->org);
}

static uint64_t pack_content_keep_ms(const struct spec_team *t)
{
    const uint64_t all_ms = t->record_keep_ms > 0 ? t->record_keep_ms : UINT64_MAX;
    const uint64_t ms = t->record_content_keep_ms;

    return ms > 0 && ms < all_ms ? ms : all_ms;
}

struct view_team_entry *view_team_pack(struct slice name, const struct spec_team *spec)
{
    struct view_team team = {.name = name,
                             .org = spec->org,
                             .blocked = spec->blocked,
                             .record_content = spec->record_content,
                             .protect_records = spec->protect_records,
                             .require = spec->require,
                             .residency = spec->residency,
                             .models = spec->models,
                             .tools = spec->tools,
                             .max_output_tokens = spec->max_output_tokens,
                             .responses_keep_ms = spec->responses_keep_ms,
                             .sets_responses_keep = spec->sets_responses_keep,
                             .content_keep_ms = pack_content_keep_ms(spec),
                             .object_owner = spec->object_owner,
                             .ingest_size_per_second =
                                 spec->quotas.of[QUOTA_ingest_size_per_second],
                             .spans_per_second = spec->quotas.of[QUOTA_spans_per_second],
                             .body_memory = spec->quotas.of[QUOTA_body_memory]};
    struct view_pack p = {NULL, 0};
    struct view_team_entry *e;

    pack_team(&p, &team);
    e = mem_alloc(sizeof *e + p.n);
    p = (struct view_pack){e->bytes, 0};
    pack_team(&p, &team);
    e->pub = team;
    pmap_entry_init(&e->e, e->pub.name);
    return e;
}

bool view_team_same(const struct view_team_entry *a, const struct view_team_entry *b)
{
    bool same = a != NULL && b != NULL && slice_eq(a->pub.org, b->pub.org) &&
                a->pub.blocked == b->pub.blocked &&
                a->pub.record_content == b->pub.record_content &&
                a->pub.protect_records == b->pub.protect_records &&
                a->pub.responses_keep_ms == b->pub.responses_keep_ms &&
                a->pub.sets_responses_keep == b->pub.sets_responses_keep &&
                a->pub.content_keep_ms == b->pub.content_keep_ms &&
                a->pub.since_ms == b->pub.since_ms && a->pub.object_owner == b->pub.object_owner &&
                a->pub.ingest_size_per_second == b->pub.ingest_size_per_second &&
                a->pub.spans_per_second == b->pub.spans_per_second &&
                a->pub.body_memory == b->pub.body_memory && a->pub.require.n == b->pub.require.n &&
                a->pub.residency.n == b->pub.residency.n && a->pub.tools.n == b->pub.tools.n &&
                a->pub.models.n == b->pub.models.n && a->pub.models.given == b->pub.models.given &&
                a->pub.max_output_tokens == b->pub.max_output_tokens;

    for (size_t i = 0; same && i < a->pub.models.n; i++) {
        same = slice_eq(a->pub.models.of[i], b->pub.models.of[i]);
    }
    for (size_t i = 0; same && i < a->pub.tools.n; i++) {
        same = slice_eq(a->pub.tools.of[i], b->pub.tools.of[i]);
    }
    for (size_t i = 0; same && i < a->pub.require.n; i++) {
        same = slice_eq(a->pub.require.of[i], b->pub.require.of[i]);
    }
    for (size_t i = 0; same && i < a->pub.residency.n; i++) {
        same = slice_eq(a->pub.residency.of[i], b->pub.residency.of[i]);
    }
    return same || a == b;
}

/* --- budgets --- */

static void pack_budget(struct view_pack *p, struct view_budget *b)
{
    struct spec_match *m = &b->spec.match;

    m->tags = pack_bytes(p, m->tags, m->n_tags * sizeof m->tags[0]);
    pack_kvs(p, m->tags, m->n_tags);
    pack_text(p, &b->name);
    pack_text(p, &m->org);
    pack_text(p, &m->team);
    pack_text(p, &m->key);
    pack_text(p, &m->user);
    pack_text(p, &m->session);
    pack_text(p, &m->provider);
    pack_text(p, &m->model);
    pack_text(p, &b->spec.window.tz);
    pack_text(p, &b->spec.each);
    pack_text(p, &b->spec.of);
    b->spec.excepted = SLICE("");
    pack_text(p, &b->spec.near_end.route);
    pack_text(p, &b->spec.borrow.from);
}

struct view_budget_entry *view_budget_pack(struct slice name, const struct spec_budget *spec,
                                           struct gacct *acct)
{
    struct view_budget budget = {.name = name, .acct = acct != NULL ? acct->id : 0, .spec = *spec};
    struct view_pack p = {NULL, 0};
    struct view_budget_entry *e;

    pack_budget(&p, &budget);
    e = memory_count_in(METRIC_memory_accounts_bytes, mem_alloc(sizeof *e + p.n));
    p = (struct view_pack){e->bytes, 0};
    pack_budget(&p, &budget);
    e->pub = budget;
    e->acct = acct;
    atomic_init(&e->refs, 1);
    return e;
}

const struct view_budget *view_budget_softened(const struct view_budget *b)
{
    struct spec_budget spec = b->spec;

    spec.mode = SPEC_MODE_SOFT;
    return &view_budget_pack(b->name, &spec, gacct_ref(view_budget_acct(b)))->pub;
}

/* Tags are in the order of their names, as in a stored spec. */
static void pack_match_value(struct spec_match *m, struct slice each, struct slice value,
                             struct arena *a)
{
    if (slice_starts(each, SLICE("tag."))) {
        const struct spec_kv tag = {slice_of(each.p + 4, each.n - 4), value};
        struct spec_kv *tags = arena_alloc(a, (m->n_tags + 1) * sizeof *tags);
        size_t at = 0;
        for (size_t i = 0; i < m->n_tags; i++) {
            at += slice_cmp(m->tags[i].key, tag.key) < 0;
            tags[at > i ? i : i + 1] = m->tags[i];
        }
        tags[at] = tag;
        m->tags = tags;
        m->n_tags++;
    }
    m->user = slice_eq(each, SLICE("user")) ? value : m->user;
    m->session = slice_eq(each, SLICE("session")) ? value : m->session;
    m->key = slice_eq(each, SLICE("key")) ? value : m->key;
}

const struct view_budget *view_stand_in_new(const struct view_budget *parent, struct slice value,
                                            struct slice team)
{
    struct spec_budget spec = parent->spec;
    struct spec_match *m = &spec.match;
    struct view_budget_entry *e;
    struct arena arena;
    struct gacct *acct;
    struct slice name;

    arena_init(&arena, NULL);
    name = fsm_each_name(&arena, parent->name, value);
    pack_match_value(m, spec.each, value, &arena);
    m->team = team;
    spec.each = SLICE("");
    spec.of = parent->name;
    acct = gacct_new(VIEW_STAND_IN | slice_hash(name, 0) >> 2, spec.unit);
    acct->policy = account_policy_of(&(struct account_view){.budget = name});
    e = view_budget_pack(name, &spec, acct);
    arena_deinit(&arena);
    return &e->pub;
}

struct view_limit_entry *view_limit_pack(const struct view_limit *l)
{
    struct view_limit limit = *l;
    struct view_pack p = {NULL, 0};
    struct view_limit_entry *e;

    pack_budget(&p, &limit.pub);
    e = memory_count_in(METRIC_memory_accounts_bytes, mem_alloc(sizeof *e + p.n));
    p = (struct view_pack){e->bytes, 0};
    pack_budget(&p, &limit.pub);
    e->limit = limit;
    atomic_init(&e->refs, 1);
    return e;
}

#include "node/admin/api/adapter/spending.h"

#include "base/clock.h"
#include "node/admin/api/adapter/tenants.h"
#include "node/telemetry/formats/url_params.h"

struct slice spending_param(struct call *c, const char *name)
{
    const struct url_params all = url_params_read(c->input.query, &c->arena);

    return url_params_get(&all, slice_str(name));
}

bool spending_time(struct call *c, const char *name, int64_t *ret)
{
    struct slice text = spending_param(c, name);

    if (text.n == sizeof "2026-11-24 10:15:00" - 1) {
        text = ADAPTER_FORMAT(c, "%.10sT%.8sZ", text.p, text.p + 11);
    }
    return text.n == 0 || (civil_parse_any(arena_strdup(&c->arena, text), ret) == 0 && *ret >= 0);
}

bool spending_init(struct call *c, struct spending_scope *s)
{
    strmap_init(&s->keys);
    strmap_init(&s->teams);
    if (spending_time(c, "start_date", &s->from_ms) && spending_time(c, "end_date", &s->to_ms)) {
        return true;
    }
    call_error(c, 400, "invalid_request",
               "Invalid date format: expected YYYY-MM-DD or YYYY-MM-DD HH:MM:SS, in UTC.");
    return false;
}

void spending_deinit(struct spending_scope *s)
{
    strmap_deinit(&s->keys);
    strmap_deinit(&s->teams);
}

static struct spender *spending_entry(struct call *c, struct strmap *known, enum kind k,
                                      struct slice name)
{
    struct spender *p = strmap_get(known, name);
    struct adapter_object o = {0};

    if (p != NULL) {
        return p;
    }
    name = arena_slice(&c->arena, name);
    if (subtree_shows(c, k, name)) { /* A key may have moved to another team. */
        (void)adapter_get(c, k, name, &o);
    }
    p = arena_alloc(&c->arena, sizeof *p);
    *p = (struct spender){adapter_id_of(c, k, name), adapter_note(&o, LITELLM_ALIAS),
                          adapter_note(&o, LITELLM_USER), adapter_note(&o, LITELLM_TEAM),
                          litellm_at(adapter_parse(c, adapter_note(&o, LITELLM_METADATA)), "tags")};
    p->id = slice_eq(p->id, SLICE(LITELLM_DEFAULT_TEAM_ID)) ? SLICE("") : p->id;
    (void)strmap_put(known, name, p);
    return p;
}

const struct spender *spending_by(struct call *c, struct spending_scope *s, enum kind k,
                                  struct slice name)
{
    return spending_entry(c, k == KIND_KEY ? &s->keys : &s->teams, k, name);
}

struct slice spending_key(struct call *c)
{
    struct adapter_object key = {.name = spending_param(c, "api_key")};

    /* A key without a known hash appears under its name. */
    if (key.name.n > 0 && !fsm_get(listing_fsm(c), KIND_KEY, key.name, NULL)) {
        (void)adapter_find_key(c, key.name, &key);
    }
    return key.name;
}

struct slice spending_team(struct call *c, struct spending_scope *s, struct slice id)
{
    struct adapter_object team, native;

    if (!adapter_find(c, KIND_TEAM, id, &team)) {
        team.name = adapter_get(c, KIND_TEAM, id, &native) && native.id.n == 0
                        ? id
                        : tenants_team_name(c, id, false);
    }
    spending_entry(c, &s->teams, KIND_TEAM, team.name)->id = id;
    return team.name;
}

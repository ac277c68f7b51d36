#include "node/telemetry/store/retention.h"

#include "base/mem.h"

struct retention *retention_new(void)
{
    struct retention *r = mem_zalloc(sizeof *r);

    strmap_init(&r->teams);
    r->shortest_ms = UINT64_MAX;
    return r;
}

void retention_free(struct retention *r)
{
    const struct strmap_entry *e;

    if (r == NULL) {
        return;
    }
    for (size_t i = 0; (e = strmap_next(&r->teams, &i)) != NULL;) {
        mem_free(e->value);
    }
    strmap_deinit(&r->teams);
    mem_free(r);
}

static void retention_note(struct retention *r, uint64_t ms)
{
    r->shortest_ms = ms > 0 && ms < r->shortest_ms ? ms : r->shortest_ms;
}

void retention_add(struct retention *r, struct slice team, const struct retention_rule *rule)
{
    struct retention_rule *own;

    if (rule->keep_ms == 0 && rule->content_ms == 0 && rule->bytes_max == 0) {
        return;
    }
    own = mem_alloc(sizeof *own);
    *own = *rule;
    mem_free(strmap_put(&r->teams, team, own));
    r->hash = slice_hash(slice_of((const char *)rule, sizeof *rule), slice_hash(team, r->hash));
    retention_note(r, rule->keep_ms);
    retention_note(r, rule->content_ms);
}

struct retention_rule *retention_of(const struct retention *r, struct slice team)
{
    return team.n > 0 ? strmap_get(&r->teams, team) : NULL;
}

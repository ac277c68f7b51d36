/* The input is a list of request bodies. The first creates a key, and the others update it. Unless
 * a call is refused, the key has its budget, and its description is valid JSON. The same list
 * then joins a team as its members, and the input is tried as a date of the spend logs. */
#include "node/admin/api/adapter/spending.h"
#include "node/admin/api/adapter/tenants.h"
#include "raft/state/fsm_i.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

/* Stores the new budgets and limits, so that the next body finds them. */
static void store_rules(struct call *c, struct fsm *f)
{
    for (size_t i = 0; i < c->change.n_ops; i++) {
        const struct cmd_resource_op *op = &c->change.ops[i];
        const struct resource r = {op->kind, op->name, op->spec, 0, 0};

        if (!op->is_delete && op->kind != KIND_KEY && !fsm_get(f, r.kind, r.name, NULL) &&
            fsm_resource_index(f, &r, &(struct errmsg){{0}}) == 0) {
            fsm_resource_preset(f, r.kind, r.name, r.spec);
        }
    }
}

/* Forgets all but the first @n operations of the change. */
static void keep_ops(struct call *c, size_t n)
{
    const struct strmap_entry *e;

    for (size_t i = 0; (e = strmap_next(c->adapter->queued, &i)) != NULL;) {
        if ((uintptr_t)e->value > n) {
            (void)strmap_remove(c->adapter->queued, slice_of(e->key, e->key_n));
        }
    }
    c->change.n_ops = n;
}

static void join_team(struct call *c, yyjson_val *list)
{
    const struct adapter_object team = {KIND_TEAM, SLICE("t"), SLICE("t"), NULL};

    *c->adapter = (struct adapter_call){.queued = c->adapter->queued};
    keep_ops(c, 0);
    if (yyjson_arr_size(list) <= 4 &&
        members_join_all(c, &team, list, litellm_at(yyjson_arr_get_first(list), "caps")) > 0) {
        /* The user, the membership and its budget. */
        ASSERT(c->adapter->error != NULL || c->change.n_ops >= 3);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    struct listing listing = {.clone = fsm_new()};
    struct strmap queued;
    struct adapter_call adapter = {.queued = &queued};
    struct call c = {.listing = &listing, .adapter = &adapter};
    struct adapter_object key = {0};
    int64_t ms = 0;

    strmap_init(&queued);
    arena_init(&c.arena, NULL);
    c.input = (struct input){.arena = &c.arena, .ignored = SLICE("")};
    LITELLM_EACH (body, adapter_parse(&c, slice_of((const char *)data, n))) {
        struct jsonw_object text;

        if (key.spec == NULL) {
            adapter_new_key(&c, "sk-", body);
            ASSERT(adapter.error != NULL || c.change.n_ops >= 2);
        } else {
            adapter_update_key(&c, &key, body);
        }
        if (adapter.error != NULL || body_at.idx > 4) {
            break;
        }
        key = (struct adapter_object){KIND_KEY, c.change.ops[0].name, adapter.new_key,
                                      adapter_parse(&c, c.change.ops[0].spec)};
        ASSERT(slice_eq(adapter_hash_in_name(&c, key.name), key.id));
        store_rules(&c, listing.clone);
        adapter_write_key(&c, jsonw_begin(&text), &key);
        ASSERT(adapter_parse(&c, jsonw_finish(&text, &c.arena)) != NULL);
        keep_ops(&c, 1);
        adapter.spend = NULL;
    }
    join_team(&c, adapter_parse(&c, slice_of((const char *)data, n)));
    c.input.query = slice_str(arena_join(&c.arena, SLICE("at="), slice_of((const char *)data, n)));
    ASSERT(!spending_time(&c, "at", &ms) || ms >= 0);
    strmap_deinit(&queued);
    arena_deinit(&c.arena);
    fsm_free(listing.clone);
    return 0;
}

/* A user's or member's budget covers a key only if the key pins that user. A request has one user,
 * so a pin hides the end users. As in an import, it therefore needs a budget or limit. */
#include "node/admin/api/adapter/adapter.h"

/* Returns a stored or queued budget or limit with the id @owner, whoever may see it, or NULL. */
static yyjson_val *pins_rule_of(struct call *c, struct slice owner)
{
    const struct slice within = c->within;
    struct adapter_object o = {0};

    for (size_t i = 0; i < c->change.n_ops; i++) {
        o.spec = adapter_parse(c, c->change.ops[i].spec);
        if (slice_eq(adapter_note(&o, LITELLM_ID), owner)) {
            return o.spec;
        }
    }
    c->within = SLICE("");
    (void)(adapter_find(c, KIND_BUDGET, owner, &o) || adapter_find(c, KIND_LIMIT, owner, &o));
    c->within = within;
    return o.spec;
}

static bool pins_is_needed(struct call *c, struct slice team_id, struct slice user)
{
    const struct slice member = litellm_pair(&c->arena, team_id, user);

    return user.n > 0 &&
           (pins_rule_of(c, ADAPTER_FORMAT(c, "user/%.*s", SLICE_FMT(user))) != NULL ||
            pins_rule_of(c, ADAPTER_FORMAT(c, "member/%s", member.p)) != NULL);
}

static void pins_set(struct call *c, const struct adapter_object *key, struct slice user,
                     struct slice tag)
{
    adapter_set_text(c, key, "pin", "user", user);
    adapter_set_text(c, key, "pin", LITELLM_END_USER_TAG, tag);
}

void pins_put_key(struct call *c, const struct adapter_object *key, struct slice team_id,
                  struct slice user)
{
    const struct slice was = litellm_text(key->spec, "pin.user");
    yyjson_val *tag = yyjson_obj_get(litellm_at(pins_rule_of(c, SLICE("end-users")), "match"),
                                     LITELLM_END_USER_TAG);

    if (pins_is_needed(c, team_id, user)) {
        pins_set(c, key, user, SLICE(""));
    } else if (was.n > 0 ? slice_eq(was, adapter_note(key, LITELLM_USER)) : tag != NULL) {
        pins_set(c, key, SLICE(""), json_slice(tag)); /* Any other pin is an admin's, and stays. */
    }
}

void pins_put_user(struct call *c, struct slice user, struct slice team)
{
    for (struct adapter_object key = {0};
         adapter_goes_on(c) && adapter_next_key(c, LITELLM_USER, user, &key);) {
        if ((team.n == 0 || slice_eq(team, litellm_text(key.spec, "team"))) &&
            !slice_eq(user, litellm_text(key.spec, "pin.user"))) {
            pins_set(c, &key, user, SLICE(""));
        }
    }
}

void pins_put_missed(struct call *c, const struct cmd_resource_op *op)
{
    struct adapter_object o;

    if (op->expect_revision != 0 || !adapter_get(c, op->kind, op->name, &o)) {
        return;
    }
    if (o.kind != KIND_KEY) {
        if (adapter_note(&o, LITELLM_OWNER).n == 0) {
            pins_put_user(c, litellm_text(o.spec, "match.user"),
                          litellm_text(o.spec, "match.team"));
        }
    } else if (litellm_text(o.spec, "pin.user").n == 0 &&
               pins_is_needed(c, adapter_note(&o, LITELLM_TEAM), adapter_note(&o, LITELLM_USER))) {
        pins_set(c, &o, adapter_note(&o, LITELLM_USER), SLICE(""));
    }
}

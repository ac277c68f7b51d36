/* Warns of the people whom `require_provisioning` locks out, who may include its author. */
#include "node/admin/advice/advice_i.h"
#include "raft/state/people/offboard.h"

#define PROVISIONING_NAMES_SHOWN 5
#define PROVISIONING_LOOKS_MAX   30000

static void provisioning_warn(struct advice *a)
{
    const struct people people = people_of(a->f);
    struct people_unmatched at = {.cursor = SLICE("")};
    const char *names = "";
    size_t n = 0, looks = 0;

    if (people.provisioned->n == 0) {
        advice_say(a,
                   SLICE("setting offboarding: require_provisioning refuses everyone from single "
                         "sign-on, including admins, because SCIM has provisioned nobody"));
    }
    for (; looks < PROVISIONING_LOOKS_MAX && people_unmatched_next(&people, &at); looks++) {
        if (at.name.n > 0 && at.scim_id.n == 0 && n++ < PROVISIONING_NAMES_SHOWN) {
            names =
                arena_printf(&a->arena, "%s%s%.*s", names, n > 1 ? ", " : "", SLICE_FMT(at.name));
        }
    }
    if (n > 0) {
        advice_say(
            a, slice_str(arena_printf(&a->arena,
                                      "setting offboarding: require_provisioning refuses %s%zu of "
                                      "those who have logged in, even if they are admins: %s%s",
                                      looks == PROVISIONING_LOOKS_MAX ? "at least " : "", n, names,
                                      n > PROVISIONING_NAMES_SHOWN
                                          ? "; GET /admin/v1/status/people lists the rest"
                                          : "")));
    }
}

void advice_provisioning(struct advice *a, const struct advice_change *c)
{
    for (const struct cmd_resource_op *op = c->ops; op < c->ops + c->n; op++) {
        if (op->kind == KIND_SETTING && slice_eq(op->name, SLICE(SETTING_OFFBOARDING)) &&
            offboard_setting(a->f, &a->arena).require_provisioning) {
            provisioning_warn(a);
        }
    }
}

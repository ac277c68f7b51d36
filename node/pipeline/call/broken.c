#include "node/pipeline/call/broken.h"

#include "node/pipeline/call/call.h"

/* Agents repeat within seconds, and a person within a minute or so. */
constexpr uint64_t BROKEN_KEEP_MS = 120000;

static uint64_t broken_target(const struct candidate *c)
{
    return slice_hash(route_variant_of(c), slice_hash(c->model, slice_hash(c->provider->name, 0))) |
           1;
}

/* The bodies may differ: Claude Code repeats a turn without streaming. */
static struct hint_id broken_turn(struct call *call)
{
    struct hint_id id = call_conversation_id(call);

    id.hash.v[1] ^= call->facts->n_messages;
    return id;
}

/* A request that names what one account stores stays with that account. A client that lists
 * statuses wants its other models only after those. */
static bool broken_has_choice(const struct call *call)
{
    return call->plan.n > 1 && call_has_prompt(call) && call->object == NULL &&
           !call->facts->state && call->plan.n_statuses == 0;
}

void broken_note(struct call *call, const struct candidate *c)
{
    if (broken_has_choice(call)) {
        hint_set(call->req->worker, HINT_BROKEN, broken_turn(call), broken_target(c),
                 BROKEN_KEEP_MS);
    }
}

void broken_avoid(struct call *call)
{
    struct route_plan *p = &call->plan;
    const uint64_t target =
        broken_has_choice(call) ? hint_take(call->req->worker, HINT_BROKEN, broken_turn(call)) : 0;
    const struct candidate first = p->n > 0 ? p->candidates[0] : (struct candidate){0};
    size_t end = p->n;

    for (size_t i = p->n; target != 0 && i-- > 0;) {
        const struct candidate c = p->candidates[i];

        if (end == i + 1 && c.standing != CANDIDATE_OPEN) {
            end = i; /* It waits for one kind of error. */
        } else if (broken_target(&c) == target) {
            memmove(p->candidates + i, p->candidates + i + 1, (--end - i) * sizeof c);
            p->candidates[end] = c;
        }
    }
    if (target != 0 && broken_target(&first) != broken_target(p->candidates)) {
        p->candidates[0].why = "because this request's stream has just broken at another target";
        record_why(call->req->record, "It repeats a request whose stream broke at %.*s/%.*s.",
                   SLICE_FMT(first.provider->name), SLICE_FMT(first.model));
    }
}

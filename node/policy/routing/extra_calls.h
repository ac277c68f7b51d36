/* The allowances for calls beyond a request's first. Ordinary traffic earns them, so retries and
 * races cannot multiply the load of an outage, or the bill.
 *
 *   kind    pays for                                belongs to           one call costs   at most
 *   move    a move to a doubtful or a third target  a worker             10 requests      20
 *   retry   another call to a target that failed    a target             10 calls         20
 *   race    a second call beside a late one         a team at a target   100 answers      10
 *
 * The first two start full. The last starts with one race, and a win earns three. Owners whose keys
 * collide share an allowance. Workers that pay at the same moment can each overdraw it once.
 * Thread: any. */
#ifndef NODE_POLICY_ROUTING_EXTRA_CALLS_H_
#define NODE_POLICY_ROUTING_EXTRA_CALLS_H_

#include <stdint.h>

#define EXTRA_SLOTS 16384

enum extra_kind : uint8_t { EXTRA_MOVE, EXTRA_RETRY, EXTRA_RACE, EXTRA_NONE };

struct extra_calls { /* Initially zero. */
    _Atomic int gained[EXTRA_NONE][EXTRA_SLOTS];
};
struct extra_allowance {
    _Atomic int *gained;
    enum extra_kind kind;
};

static inline struct extra_allowance extra_of(struct extra_calls *all, enum extra_kind kind,
                                              uint64_t key)
{
    return (struct extra_allowance){&all->gained[kind][key % EXTRA_SLOTS], kind};
}

/* Returns how many calls @a can pay for. */
int extra_left(struct extra_allowance a);
/* Adds @n_calls, or pays for them if that is negative. */
void extra_add(struct extra_allowance a, int n_calls);
/* Adds what one request, call or answer earns. */
void extra_earn(struct extra_allowance a);

#endif /* NODE_POLICY_ROUTING_EXTRA_CALLS_H_ */

#include "node/pipeline/attempt/phase.h"

#include "base/check.h"
#include "node/pipeline/attempt/attempt.h"

void phase_check(const struct attempt *a, enum phase phase)
{
    const struct permit_hold *h = &a->permits;

    ASSERT((a->req != NULL) == (phase == PHASE_WAITING || phase == PHASE_SERVING));
    ASSERT((a->standby != NULL) == (phase == PHASE_STANDING));
    if (phase == PHASE_WAITING) {
        ASSERT(a->reservation.open == NULL && h->step != HOLD_TAKEN && h->step != HOLD_SENT);
        return;
    }
    ASSERT(a->reservation.pending == NULL && h->step != HOLD_PARKED);
    ASSERT(phase == PHASE_SERVING || !permit_hold_has_slots(h));
    ASSERT(phase != PHASE_READING ||
           (a->translation.body->n_bytes == 0 && a->translation.scan == NULL &&
            a->upstream.early == NULL && a->upstream.signing == NULL));
}

#include "node/gov/health/usual_share.h"

#include "base/lang.h"

#define USUAL_ASK_US (10 * HEALTH_SECOND_US) /* The least time between questions about a target. */

static void usual_share_add(struct health_report *report, struct arena *a, struct health_usual u)
{
    if (report->usuals == NULL) {
        report->usuals = arena_alloc(a, HEALTH_USUALS_MAX * sizeof u);
    }
    if (report->n_usuals < HEALTH_USUALS_MAX) {
        report->usuals[report->n_usuals++] = u;
    }
}

/* The answer to one question must fit into one message. */
void usual_share_ask(struct health_record *r, uint64_t now_us, struct arena *a,
                     struct health_report *report)
{
    if (!atomic_load(&r->wants_usual) || report->n_usuals >= HEALTH_USUALS_MAX / HEALTH_CLASSES ||
        (r->usual_asked_us != 0 && health_age(r->usual_asked_us, now_us) < USUAL_ASK_US)) {
        return;
    }
    atomic_store(&r->wants_usual, false);
    r->usual_asked_us = now_us;
    r->usual_heard_bits = 0;
    usual_share_add(
        report, a, (struct health_usual){.cell = slice_of(r->name, r->name_n), .asker = SLICE("")});
}

static void usual_share_answer(struct health_record *r, struct health_usual u, struct arena *a,
                               struct health_report *reply)
{
    for (size_t i = 0; i < HEALTH_CLASSES; i++) {
        const struct usual_times t = usual_own_times(&r->usual_first[i]);

        u.class = (uint8_t)i;
        u.n = t.n;
        u.p80_ms = (uint32_t)(t.p80_us / 1000);
        u.p99_ms = (uint32_t)(t.p99_us / 1000);
        if (u.n > 0) {
            usual_share_add(reply, a, u);
        }
    }
}

static void usual_share_learn(struct health_record *r, const struct health_usual *u)
{
    const struct usual_times t = {u->p80_ms * 1000ull, u->p99_ms * 1000ull, u->p99_ms * 1000ull,
                                  MIN(u->n, USUAL_VALUES)};

    static_assert(HEALTH_CLASSES <= 8 * sizeof r->usual_heard_bits, "each class has a bit");
    usual_hear(&r->usual_first[u->class], t, (r->usual_heard_bits >> u->class & 1) == 0);
    r->usual_heard_bits |= (uint8_t)(1u << u->class);
}

void usual_share_hear(struct health *h, const struct health_report *heard, struct arena *a,
                      struct health_report *reply)
{
    for (size_t i = 0; i < heard->n_usuals; i++) {
        const struct health_usual *u = &heard->usuals[i];
        struct health_record *r = health_find_cell(h, u->cell, false);

        if (r != NULL && u->n == 0) {
            usual_share_answer(r, *u, a, reply);
        } else if (r != NULL && u->class < HEALTH_CLASSES) {
            usual_share_learn(r, u);
        }
    }
}

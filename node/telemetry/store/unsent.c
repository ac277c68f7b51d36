/* The forecast assumes that each team's backlog keeps growing at its average rate. Eviction levels
 * the largest teams, oldest rows first. So the first unsent row goes when the store is full and the
 * team with the largest backlog has nothing else left, at which point no team has more than it. */
#include "node/telemetry/store/unsent.h"

#include "node/telemetry/store/store_i.h"

#define UNSENT_LAG_US  10000000u /* A sealed block is due at once, so a longer wait is a backlog. */
#define UNSENT_SAMPLES 64        /* The headers that a forecast reads. */
#define UNSENT_S_MAX   (365 * 86400)

void unsent_merge(struct unsent *u, const struct unsent *more)
{
    u->oldest_us = u->rows == 0 || more->oldest_us < u->oldest_us ? more->oldest_us : u->oldest_us;
    u->newest_us = more->newest_us > u->newest_us ? more->newest_us : u->newest_us;
    u->rows += more->rows;
    u->teams |= more->teams;
}

/* The bits are stored and sent to other nodes. */
static uint64_t unsent_team_bits(struct slice team)
{
    const uint64_t hash = slice_hash(team, 0);

    return UINT64_C(1) << hash % 64 | UINT64_C(1) << hash / 64 % 64;
}

bool unsent_has_team(uint64_t teams, struct slice team)
{
    return (unsent_team_bits(team) & ~teams) == 0;
}

void unsent_add(struct unsent *u, const struct row *r)
{
    const uint64_t start_us = r->at_us > 0 && r->at_us < r->seen_us ? r->at_us : r->seen_us;

    unsent_merge(u, &(struct unsent){1, start_us, r->seen_us, .teams = unsent_team_bits(r->team)});
}

void unsent_watch(struct store *s, void (*tell)(void *arg, const struct unsent *u), void *arg)
{
    s->tell_unsent = tell;
    s->tell_arg = arg;
}

static void unsent_count(struct store *s, struct head h, uint64_t weight, uint64_t *since_us)
{
    struct head_team t;

    while (head_next_team(&h.teams, &t)) {
        struct team_usage *u = blocks_team(s, t.name);
        u->backlog += t.bytes * weight;
        *since_us = t.oldest_us < *since_us ? t.oldest_us : *since_us;
    }
}

/* Sets each team's `backlog` from the blocks from @first on. Returns when it began. */
static uint64_t unsent_measure(struct store *s, size_t first)
{
    const size_t stride = (s->n_blocks - first) / UNSENT_SAMPLES + 1;
    const struct strmap_entry *e;
    uint64_t since_us = UINT64_MAX;
    struct slice block;
    struct buf bytes;
    struct head h;

    for (size_t i = 0; (e = strmap_next(&s->teams, &i)) != NULL;) {
        ((struct team_usage *)e->value)->backlog = 0;
    }
    buf_init(&bytes, 2 * STORE_PLAIN_BYTES);
    if (s->open.n > 0) {
        store_make_block(s, buf_slice(&s->open), &bytes);
    }
    if (store_split_block(buf_slice(&bytes), &h, &block)) {
        unsent_count(s, h, 1, &since_us);
    }
    for (size_t i = first; i < s->n_blocks; i += stride) {
        buf_clear(&bytes);
        if (blocks_head(s, s->blocks[i].at, &bytes, &h)) {
            unsent_count(s, h, stride, &since_us);
        }
    }
    buf_deinit(&bytes);
    return since_us;
}

/* Returns whether the backlogs fit once they have grown by the fraction @more. */
static bool unsent_fits(const struct store *s, double more)
{
    const uint64_t used = s->bytes + chunks_bytes(s->chunks);
    double level = 0, sum = used > s->teams_bytes ? (double)(used - s->teams_bytes) : 0;
    const struct strmap_entry *e;

    for (size_t i = 0; (e = strmap_next(&s->teams, &i)) != NULL;) {
        const double backlog = (double)((const struct team_usage *)e->value)->backlog * (1 + more);
        level = backlog > level ? backlog : level;
    }
    for (size_t i = 0; (e = strmap_next(&s->teams, &i)) != NULL;) {
        const struct team_usage *u = e->value;
        const double bytes = (double)u->bytes + (double)u->backlog * more;
        sum += bytes < level ? bytes : level;
    }
    return sum <= (double)s->budget;
}

int64_t unsent_seconds_left(struct store *s, uint64_t now_us)
{
    const size_t first = s->coverage != NULL ? blocks_find(s, s->followed_at + 1) : 0;
    int64_t fits_s = 0, fails_s = UNSENT_S_MAX + 1;
    uint64_t since_us;

    if (s->unsent_evicted_us + UNSENT_LAG_US > now_us) {
        return 0;
    }
    if (s->coverage == NULL ||
        !(s->coverage->is_down ||
          (first < s->n_blocks && s->blocks[first].at + UNSENT_LAG_US < now_us))) {
        return -1;
    }
    since_us = unsent_measure(s, first);
    if (since_us >= now_us) {
        return -1;
    }
    while (fits_s + 1 < fails_s) {
        const int64_t middle_s = (fits_s + fails_s) / 2;
        const bool fits = unsent_fits(s, (double)middle_s * 1e6 / (double)(now_us - since_us));

        *(fits ? &fits_s : &fails_s) = middle_s;
    }
    return fits_s;
}

#include "node/gov/lease/survey/counts.h"

#include "base/mem.h"

#define COUNTS_SETS 8192
#define COUNTS_WAYS 4 /* A new count replaces the oldest of its set. */

struct counts_entry {
    struct sip_id id;
    int64_t tokens;
    uint64_t until_ms; /* 0 if the entry is empty. */
};

void counts_init(struct counts *c, const uint8_t master_key[MASTER_KEY_BYTES])
{
    crypto_derive(master_key, "quorate prompt hash v1", c->key);
    (void)pthread_mutex_init(&c->lock, NULL);
    c->entries = NULL;
}

void counts_deinit(struct counts *c)
{
    (void)pthread_mutex_destroy(&c->lock);
    mem_free(c->entries);
}

/* Returns the entry of @id, or else the one that it would replace. */
static struct counts_entry *counts_find(const struct counts *c, struct sip_id id)
{
    struct counts_entry *set = &c->entries[id.v[0] % COUNTS_SETS * COUNTS_WAYS], *oldest = set;

    for (struct counts_entry *e = set; e < set + COUNTS_WAYS; e++) {
        if (e->id.v[0] == id.v[0] && e->id.v[1] == id.v[1]) {
            return e;
        }
        oldest = e->until_ms < oldest->until_ms ? e : oldest;
    }
    return oldest;
}

static bool counts_holds(const struct counts_entry *e, struct sip_id id, uint64_t now_ms)
{
    return e->id.v[0] == id.v[0] && e->id.v[1] == id.v[1] && now_ms < e->until_ms;
}

void counts_put(struct counts *c, struct sip_id id, int64_t tokens, bool exact, uint64_t now_ms)
{
    struct counts_entry *e;

    (void)pthread_mutex_lock(&c->lock);
    if (c->entries == NULL) {
        c->entries = mem_zalloc(sizeof *c->entries * COUNTS_SETS * COUNTS_WAYS);
    }
    e = counts_find(c, id);
    if (exact || !counts_holds(e, id, now_ms) || tokens <= e->tokens) {
        *e = (struct counts_entry){id, tokens, now_ms + COUNTS_KEEP_MS};
    }
    (void)pthread_mutex_unlock(&c->lock);
}

int64_t counts_get(struct counts *c, struct sip_id id, uint64_t now_ms)
{
    const struct counts_entry *e;
    int64_t tokens;

    (void)pthread_mutex_lock(&c->lock);
    e = c->entries != NULL ? counts_find(c, id) : NULL;
    tokens = e != NULL && counts_holds(e, id, now_ms) ? e->tokens : -1;
    (void)pthread_mutex_unlock(&c->lock);
    return tokens;
}

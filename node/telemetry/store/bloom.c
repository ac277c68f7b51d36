/* The format is one byte with log2 of the bit count, followed by the bits. Flags in that byte say
 * which values are indexed, because older versions indexed fewer. */
#include "node/telemetry/store/bloom.h"

#include <string.h>

#include "node/telemetry/store/owner_list.h"

#define BLOOM_HASHES       4
#define BLOOM_BITS_EACH    10
#define BLOOM_LOG_MIN      6
#define BLOOM_LOG_MAX      20
#define BLOOM_HAS_PARENTS  0x40u /* Flag: parents and permanent rows are indexed. */
#define BLOOM_PARENT       3     /* The tag in row.def. No field has the next one. */
#define BLOOM_PERMANENT    127
#define BLOOM_HAS_OUTCOMES 0x20u /* Flag: kinds and pairs are indexed. */
/* Values that occur in most blocks are also indexed together with their team. */
#define BLOOM_PAIRED                                                              \
    (QUERY_BIT(name) | QUERY_BIT(model) | QUERY_BIT(provider) | QUERY_BIT(code) | \
     QUERY_BIT(environment) | QUERY_BIT(source))

static uint64_t bloom_hash(unsigned tag, struct slice v)
{
    return slice_hash(v, 0x9e3779b97f4a7c15ull * (tag + 1));
}

static uint64_t bloom_bit(uint64_t hash, unsigned i, unsigned log)
{
    return (hash + i * (hash >> 32 | 1)) * 0xff51afd7ed558ccdull >> (64 - log);
}

static uint64_t bloom_number(unsigned tag, uint64_t v)
{
    uint64_t hash = (v << 8 | tag) * 0x9e3779b97f4a7c15ull;

    return hash ^ hash >> 29;
}

static inline void bloom_note(struct bloom *s, uint64_t hash)
{
    if (s->recent[hash % BLOOM_RECENT] != hash || hash == 0) {
        s->recent[hash % BLOOM_RECENT] = hash;
        buf_add(&s->hashes, &hash, sizeof hash);
    }
}

static void bloom_note_pair(struct bloom *s, uint64_t team, uint64_t hash)
{
    bloom_note(s, hash);
    bloom_note(s, team + hash);
}

void bloom_begin(struct bloom *s)
{
    memset(s->recent, 0, sizeof s->recent);
    buf_init(&s->hashes, 1u << 30);
}

/* An erasure probes for an owner as for the field that would name it, and for the owner's team. */
static void bloom_add_owners(struct bloom *s, const struct row *r)
{
    struct owner_list_iter it;

    for (owner_list_begin(&it, r); owner_list_next(&it);) {
        bloom_note(s, bloom_hash(erasure_tag(it.what), it.id));
        bloom_note(s, bloom_hash(QUERY_TAG_owners, it.team));
    }
}

void bloom_add(struct bloom *s, const struct row *r)
{
    uint64_t team = bloom_hash(QUERY_TAG_team, r->team);

    for (size_t i = 0; i < QUERY_NAMES; i++) {
        unsigned tag = query_names[i].tag;
        struct slice text = query_text_of(r, tag);
        if (text.n > 0) {
            bloom_note_pair(s, (BLOOM_PAIRED >> tag & 1) != 0 ? team : 0, bloom_hash(tag, text));
        }
    }
    bloom_note_pair(s, team, bloom_number(QUERY_TAG_kind, r->kind));
    if (r->owners.n > 0) {
        bloom_add_owners(s, r);
    }
    if (ROW_IS_PERMANENT(r->kind)) {
        bloom_note(s, bloom_hash(BLOOM_PERMANENT, SLICE("")));
    }
}

void bloom_end(struct bloom *s, struct buf *out)
{
    unsigned log = BLOOM_LOG_MIN;
    const uint64_t *v;
    size_t n = s->hashes.n / sizeof *v;
    char *bits;

    while ((1ull << log) < n * BLOOM_BITS_EACH && log < BLOOM_LOG_MAX) {
        log++;
    }
    buf_add_u8(out, (uint8_t)(log | BLOOM_HAS_PARENTS | BLOOM_HAS_OUTCOMES));
    bits = buf_reserve(out, (size_t)1 << (log - 3));
    if (bits != NULL) {
        memset(bits, 0, (size_t)1 << (log - 3));
        v = (const uint64_t *)(const void *)s->hashes.p;
        for (size_t i = 0; i < n * BLOOM_HASHES; i++) {
            uint64_t bit = bloom_bit(v[i / BLOOM_HASHES], i % BLOOM_HASHES, log);
            bits[bit >> 3] = (char)((uint8_t)bits[bit >> 3] | 1u << (bit & 7));
        }
        out->n += (size_t)1 << (log - 3);
    }
    buf_deinit(&s->hashes);
}

static bool bloom_has(struct slice bloom, unsigned log, uint64_t hash)
{
    for (unsigned i = 0; i < BLOOM_HASHES; i++) {
        uint64_t bit = bloom_bit(hash, i, log);
        if (((uint8_t)bloom.p[1 + (bit >> 3)] & 1u << (bit & 7)) == 0) {
            return false;
        }
    }
    return true;
}

/* Returns log2 of the bit count, or 0 if the filter is damaged and the rows must be read. */
static unsigned bloom_log(struct slice bloom, bool *ret_has_parents)
{
    unsigned first = bloom.n > 0 ? (uint8_t)bloom.p[0] : 0,
             log = first & ~(BLOOM_HAS_PARENTS | BLOOM_HAS_OUTCOMES);

    *ret_has_parents = (first & BLOOM_HAS_PARENTS) != 0;
    return log < BLOOM_LOG_MIN || log > BLOOM_LOG_MAX || bloom.n != 1 + ((size_t)1 << (log - 3))
               ? 0
               : log;
}

static bool bloom_has_outcome(struct slice bloom, unsigned log, const struct query *q)
{
    uint64_t team = 0;

    for (size_t i = 0; i < q->n_terms; i++) {
        if (q->terms[i].tag == QUERY_TAG_team) {
            team = bloom_hash(QUERY_TAG_team, q->terms[i].value);
        }
    }
    for (size_t i = 0; i < q->n_terms; i++) {
        const struct query_term *t = &q->terms[i];
        if (t->value.n > 0 && (BLOOM_PAIRED >> t->tag & 1) != 0 &&
            !bloom_has(bloom, log, team + bloom_hash(t->tag, t->value))) {
            return false;
        }
    }
    return !q->has_kind || bloom_has(bloom, log, team + bloom_number(QUERY_TAG_kind, q->kind));
}

bool bloom_may_match(struct slice bloom, const struct query *q)
{
    bool has_parents;
    unsigned log = bloom_log(bloom, &has_parents);

    for (size_t i = 0; i < q->n_terms && log > 0; i++) {
        const struct query_term *t = &q->terms[i];
        if (t->value.n > 0 && (has_parents || t->tag != BLOOM_PARENT) &&
            !bloom_has(bloom, log, bloom_hash(t->tag, t->value))) {
            return false;
        }
    }
    if (log > 0 && ((uint8_t)bloom.p[0] & BLOOM_HAS_OUTCOMES) != 0 &&
        !bloom_has_outcome(bloom, log, q)) {
        return false;
    }
    return log == 0 || !q->lasting || bloom_may_have_permanent(bloom);
}

bool bloom_may_have_permanent(struct slice bloom)
{
    bool has_parents;
    unsigned log = bloom_log(bloom, &has_parents);

    return log == 0 ||
           (has_parents && bloom_has(bloom, log, bloom_hash(BLOOM_PERMANENT, SLICE(""))));
}

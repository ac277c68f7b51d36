/* A Bloom filter: a byte with its size as a power of two, then the bits. Those of earlier versions
 * do not know parents, what lasts, or outcomes: the byte tells. */
#include "node/telemetry/store/sieve.h"

#include <string.h>

#define SIEVE_HASHES    4
#define SIEVE_BITS_EACH 10
#define SIEVE_LOG_MIN   6
#define SIEVE_LOG_MAX   20
#define SIEVE_KNOWS     0x40u /* Beside the size. */
#define SIEVE_PARENT    3     /* Of row.def; and a tag that no field has. */
#define SIEVE_LASTS     127
#define SIEVE_OUTCOMES  0x20u /* Beside the size: it knows kinds, statuses, errors and pairs. */
/* Values that most blocks have of some team are also kept as a pair with their team. */
#define SIEVE_PAIRED                                                              \
    (QUERY_BIT(name) | QUERY_BIT(model) | QUERY_BIT(provider) | QUERY_BIT(code) | \
     QUERY_BIT(environment) | QUERY_BIT(source))

static uint64_t sieve_hash(unsigned tag, struct slice v)
{
    return slice_hash(v, 0x9e3779b97f4a7c15ull * (tag + 1));
}

static uint64_t sieve_bit(uint64_t hash, unsigned i, unsigned log)
{
    return (hash + i * (hash >> 32 | 1)) * 0xff51afd7ed558ccdull >> (64 - log);
}

static uint64_t sieve_number(unsigned tag, uint64_t v)
{
    uint64_t hash = (v << 8 | tag) * 0x9e3779b97f4a7c15ull;

    return hash ^ hash >> 29;
}

static inline void sieve_note(struct sieve *s, uint64_t hash)
{
    if (s->recent[hash % SIEVE_RECENT] != hash || hash == 0) {
        s->recent[hash % SIEVE_RECENT] = hash;
        buf_add(&s->hashes, &hash, sizeof hash);
    }
}

static void sieve_note_pair(struct sieve *s, uint64_t team, uint64_t hash)
{
    sieve_note(s, hash);
    sieve_note(s, team + hash);
}

void sieve_begin(struct sieve *s)
{
    memset(s->recent, 0, sizeof s->recent);
    buf_init(&s->hashes, 1u << 30);
}

void sieve_add(struct sieve *s, const struct row *r)
{
    uint64_t team = sieve_hash(QUERY_TAG_team, r->team);

    for (size_t i = 0; i < QUERY_NAMES; i++) {
        unsigned tag = query_names[i].tag;
        struct slice text = query_text_of(r, tag);
        if (text.n > 0) {
            sieve_note_pair(s, (SIEVE_PAIRED >> tag & 1) != 0 ? team : 0, sieve_hash(tag, text));
        }
    }
    sieve_note_pair(s, team, sieve_number(QUERY_TAG_kind, r->kind));
    sieve_note_pair(s, team, sieve_number(QUERY_TAG_status, r->status));
    if (r->code.n > 0) {
        sieve_note_pair(s, team, sieve_number(QUERY_TAG_code, 1));
    }
    if (ROW_LASTS(r->kind)) {
        sieve_note(s, sieve_hash(SIEVE_LASTS, SLICE("")));
    }
}

void sieve_end(struct sieve *s, struct buf *out)
{
    unsigned log = SIEVE_LOG_MIN;
    const uint64_t *v;
    size_t n = s->hashes.n / sizeof *v;
    char *bits;

    while ((1ull << log) < n * SIEVE_BITS_EACH && log < SIEVE_LOG_MAX) {
        log++;
    }
    buf_add_u8(out, (uint8_t)(log | SIEVE_KNOWS | SIEVE_OUTCOMES));
    bits = buf_reserve(out, (size_t)1 << (log - 3));
    if (bits != NULL) {
        memset(bits, 0, (size_t)1 << (log - 3));
        v = (const uint64_t *)(const void *)s->hashes.p;
        for (size_t i = 0; i < n * SIEVE_HASHES; i++) {
            uint64_t bit = sieve_bit(v[i / SIEVE_HASHES], i % SIEVE_HASHES, log);
            bits[bit >> 3] = (char)((uint8_t)bits[bit >> 3] | 1u << (bit & 7));
        }
        out->n += (size_t)1 << (log - 3);
    }
    buf_deinit(&s->hashes);
}

static bool sieve_has(struct slice sieve, unsigned log, uint64_t hash)
{
    for (unsigned i = 0; i < SIEVE_HASHES; i++) {
        uint64_t bit = sieve_bit(hash, i, log);
        if (((uint8_t)sieve.p[1 + (bit >> 3)] & 1u << (bit & 7)) == 0) {
            return false;
        }
    }
    return true;
}

/* 0: it is damaged, and the rows themselves tell. */
static unsigned sieve_log(struct slice sieve, bool *ret_knows)
{
    unsigned first = sieve.n > 0 ? (uint8_t)sieve.p[0] : 0,
             log = first & ~(SIEVE_KNOWS | SIEVE_OUTCOMES);

    *ret_knows = (first & SIEVE_KNOWS) != 0;
    return log < SIEVE_LOG_MIN || log > SIEVE_LOG_MAX || sieve.n != 1 + ((size_t)1 << (log - 3))
               ? 0
               : log;
}

static bool sieve_has_outcome(struct slice sieve, unsigned log, const struct query *q)
{
    uint64_t team = 0;

    for (size_t i = 0; i < q->n_terms; i++) {
        if (q->terms[i].tag == QUERY_TAG_team) {
            team = sieve_hash(QUERY_TAG_team, q->terms[i].value);
        }
    }
    for (size_t i = 0; i < q->n_terms; i++) {
        const struct query_term *t = &q->terms[i];
        if (t->value.n > 0 && (SIEVE_PAIRED >> t->tag & 1) != 0 &&
            !sieve_has(sieve, log, team + sieve_hash(t->tag, t->value))) {
            return false;
        }
    }
    return (!q->has_kind || sieve_has(sieve, log, team + sieve_number(QUERY_TAG_kind, q->kind))) &&
           (q->status == 0 ||
            sieve_has(sieve, log, team + sieve_number(QUERY_TAG_status, q->status))) &&
           (!q->errors || sieve_has(sieve, log, team + sieve_number(QUERY_TAG_code, 1)));
}

bool sieve_may_match(struct slice sieve, const struct query *q)
{
    bool knows;
    unsigned log = sieve_log(sieve, &knows);

    for (size_t i = 0; i < q->n_terms && log > 0; i++) {
        const struct query_term *t = &q->terms[i];
        if (t->value.n > 0 && (knows || t->tag != SIEVE_PARENT) &&
            !sieve_has(sieve, log, sieve_hash(t->tag, t->value))) {
            return false;
        }
    }
    if (log > 0 && ((uint8_t)sieve.p[0] & SIEVE_OUTCOMES) != 0 &&
        !sieve_has_outcome(sieve, log, q)) {
        return false;
    }
    return log == 0 || !q->lasting || sieve_may_last(sieve);
}

bool sieve_may_last(struct slice sieve)
{
    bool knows;
    unsigned log = sieve_log(sieve, &knows);

    return log == 0 || (knows && sieve_has(sieve, log, sieve_hash(SIEVE_LASTS, SLICE(""))));
}

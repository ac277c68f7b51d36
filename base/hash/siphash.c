/* The keyed hashes of base/crypto.h, which are too frequent for OpenSSL's cost per call. */
#include <string.h>

#include "base/crypto.h"
#include "base/hash/nh.h"
#include "base/mem.h"

/* --- SipHash-2-4 --- */

/* Inlining keeps the state in registers. */
#define SIP_INLINE inline __attribute__((always_inline))

struct sip {
    uint64_t v[4];
};

static uint64_t sip_turn(uint64_t x, int n)
{
    return x << n | x >> (64 - n);
}

static SIP_INLINE void sip_rounds(struct sip *s, int n)
{
    uint64_t *v = s->v;

#pragma GCC unroll 4
    for (; n > 0; n--) {
        v[0] += v[1];
        v[2] += v[3];
        v[1] = sip_turn(v[1], 13) ^ v[0];
        v[3] = sip_turn(v[3], 16) ^ v[2];
        v[0] = sip_turn(v[0], 32);
        v[2] += v[1];
        v[0] += v[3];
        v[1] = sip_turn(v[1], 17) ^ v[2];
        v[3] = sip_turn(v[3], 21) ^ v[0];
        v[2] = sip_turn(v[2], 32);
    }
}

static SIP_INLINE void sip_add(struct sip *s, uint64_t m)
{
    s->v[3] ^= m;
    sip_rounds(s, 2);
    s->v[0] ^= m;
}

static struct sip sip_begin(const uint8_t key[SIP_KEY_BYTES])
{
    uint64_t k[2];

    memcpy(k, key, sizeof k);
    return (struct sip){{k[0] ^ 0x736f6d6570736575, k[1] ^ 0x646f72616e646f6d,
                         k[0] ^ 0x6c7967656e657261, k[1] ^ 0x7465646279746573}};
}

/* @n: of all that was added, with @s. */
static SIP_INLINE void sip_text(struct sip *sip, struct slice s, size_t n)
{
    uint64_t m, rest = (uint64_t)n << 56;
    size_t i;

    for (i = 0; i + 8 <= s.n; i += 8) {
        memcpy(&m, s.p + i, 8);
        sip_add(sip, m);
    }
    for (size_t j = i; j < s.n; j++) {
        rest |= (uint64_t)(unsigned char)s.p[j] << (8 * (j - i));
    }
    sip_add(sip, rest);
}

static SIP_INLINE uint64_t sip_end(struct sip *s)
{
    sip_rounds(s, 4);
    return s->v[0] ^ s->v[1] ^ s->v[2] ^ s->v[3];
}

uint64_t crypto_sip(const uint8_t key[SIP_KEY_BYTES], struct slice s)
{
    struct sip sip = sip_begin(key);

    sip_text(&sip, s, s.n);
    sip.v[2] ^= 0xff;
    return sip_end(&sip);
}

static struct sip sip_id_begin(const uint8_t key[SIP_KEY_BYTES])
{
    struct sip sip = sip_begin(key);

    sip.v[1] ^= 0xee;
    return sip;
}

static SIP_INLINE struct sip_id sip_id_end(struct sip *s)
{
    struct sip_id id;

    s->v[2] ^= 0xee;
    id.v[0] = sip_end(s);
    s->v[1] ^= 0xdd;
    id.v[1] = sip_end(s);
    return id;
}

struct sip_id crypto_sip_id(const uint8_t key[SIP_KEY_BYTES], const uint64_t first[2],
                            struct slice s)
{
    struct sip sip = sip_id_begin(key);

    sip_add(&sip, first[0]);
    sip_add(&sip, first[1]);
    sip_text(&sip, s, s.n + 2 * sizeof *first);
    return sip_id_end(&sip);
}

/* --- long texts --- */

struct bulk_hash {
    char nh_key[NH_KEY_BYTES];
    char pending[NH_UNIT_BYTES]; /* The incomplete unit. */
    uint64_t sums[NH_PASSES];    /* Of the whole units in the incomplete block. */
    nh_fn nh;
    struct sip start, sip;
    uint64_t n_bytes;
};

/* One key can serve both layers, because no text gives SipHash an input of 16 bytes. */
struct bulk_hash *crypto_bulk_hash_new(struct sip_id key)
{
    struct bulk_hash *h = mem_alloc(sizeof *h);

    for (size_t at = 0; at < NH_KEY_BYTES; at += sizeof key) {
        const struct sip_id part =
            crypto_sip_id((const uint8_t *)&key, (const uint64_t[2]){at, 0}, SLICE(""));
        memcpy(h->nh_key + at, &part, sizeof part);
    }
    h->nh = nh_get(0);
    h->start = h->sip = sip_id_begin((const uint8_t *)&key);
    memset(h->sums, 0, sizeof h->sums);
    h->n_bytes = 0;
    return h;
}

void crypto_bulk_hash_free(struct bulk_hash *h)
{
    mem_free_secret(h, sizeof *h);
}

/* NH is a sum over units, so a block can be hashed in parts without being copied together. */
static void bulk_hash_units(struct bulk_hash *h, size_t at, const char *p, size_t n)
{
    uint64_t sums[NH_PASSES];

    h->nh(h->nh_key + at, p, n, sums);
    for (size_t i = 0; i < NH_PASSES; i++) {
        h->sums[i] += sums[i];
    }
}

static void bulk_hash_end_block(struct bulk_hash *h)
{
    struct sip sip = h->sip;

    for (size_t i = 0; i < NH_PASSES; i++) {
        sip_add(&sip, h->sums[i]);
        h->sums[i] = 0;
    }
    h->sip = sip;
}

void crypto_bulk_hash_add(struct bulk_hash *h, struct slice piece)
{
    while (piece.n > 0) {
        const size_t at = h->n_bytes % NH_BLOCK_BYTES, held = at % NH_UNIT_BYTES;
        const bool is_whole = held == 0 && piece.n >= NH_UNIT_BYTES;
        const size_t room = is_whole ? NH_BLOCK_BYTES - at : NH_UNIT_BYTES - held;
        size_t n = piece.n < room ? piece.n : room;
        if (is_whole) {
            n -= n % NH_UNIT_BYTES;
            bulk_hash_units(h, at, piece.p, n);
        } else {
            (void)slice_put(h->pending + held, slice_of(piece.p, n));
            if (n == room) {
                bulk_hash_units(h, at - held, h->pending, NH_UNIT_BYTES);
            }
        }
        if (at + n == NH_BLOCK_BYTES) {
            bulk_hash_end_block(h);
        }
        h->n_bytes += n;
        piece = slice_of(piece.p + n, piece.n - n);
    }
}

void crypto_bulk_hash_end(struct bulk_hash *h, uint8_t out[BULK_HASH_BYTES])
{
    const size_t n = h->n_bytes % NH_BLOCK_BYTES, held = n % NH_UNIT_BYTES;
    const size_t n_blocks = h->n_bytes / NH_BLOCK_BYTES + (n > 0);
    struct sip_id id;

    if (held > 0) {
        memset(h->pending + held, 0, NH_UNIT_BYTES - held);
        bulk_hash_units(h, n - held, h->pending, NH_UNIT_BYTES);
    }
    if (n > 0) {
        bulk_hash_end_block(h);
    }
    sip_add(&h->sip, h->n_bytes);
    sip_text(&h->sip, SLICE(""), (n_blocks * NH_PASSES + 1) * sizeof(uint64_t));
    id = sip_id_end(&h->sip);
    memcpy(out, &id, sizeof id);
    h->sip = h->start;
    h->n_bytes = 0;
}

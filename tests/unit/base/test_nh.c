/* Every implementation of NH gives the sums of its definition, and those that Nettle has computed.
 * This needs no library, so that it can also run in an emulator. */
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/keys/nh.h"

static uint64_t word(const unsigned char *p)
{
    return p[0] + 0x100ull * p[1] + 0x10000ull * p[2] + 0x1000000ull * p[3];
}

static uint64_t defined_sum(const unsigned char *key, const unsigned char *text, size_t n)
{
    uint64_t sum = 0;

    for (size_t i = 0; i < n; i += 8) {
        sum += ((word(text + i) + word(key + i)) % (1ull << 32)) *
               ((word(text + i + 4) + word(key + i + 4)) % (1ull << 32));
    }
    return sum;
}

/* Many bytes are 0xff, so that additions carry. */
static unsigned char *random_bytes(size_t n)
{
    static uint64_t state = 1;
    unsigned char *p = calloc(1, n);

    for (size_t i = 0; i < n; i++) {
        state = state * 6364136223846793005u + 1442695040888963407u;
        p[i] = state >> 62 == 0 ? 0xff : (unsigned char)(state >> 40);
    }
    return p;
}

static bool is_right(nh_fn nh, size_t n, size_t offset)
{
    unsigned char *key = random_bytes(NH_KEY_BYTES), *text = random_bytes(offset + n);
    uint64_t sums[NH_PASSES];
    bool ok = true;

    nh((const char *)key, (const char *)text + offset, n, sums);
    for (size_t pass = 0; pass < NH_PASSES; pass++) {
        ok = ok && sums[pass] == defined_sum(key + pass * NH_UNIT_BYTES, text + offset, n);
    }
    ok = ok && sums[0] == nh_first_sum((const char *)key, (const char *)text + offset, n);
    free(key);
    free(text);
    return ok;
}

/* Nettle 3.8 computed these with its NH for UMAC: _nettle_umac_nh(key + 32 * pass bytes, n, text).
 * The key is the sequence of seed 1, and the text that of seed 2. */
static const struct {
    size_t n;
    uint64_t sums[NH_PASSES];
} nettle_vectors[] = {
    {32, {0xf17d5046d63d0f2d, 0xebc855826d8ae72f, 0x1d2b069027a347fa, 0x32139bb9431ad17a}},
    {64, {0x8873c918d7a36564, 0x686b7fa77d8c42ea, 0xf9e71f6d22cc4c16, 0x645d86edb63c2851}},
    {160, {0xb42d6f3e42b5dbab, 0x83d272d709943752, 0x09e8ef6d31301472, 0xf47660f9ea78184a}},
    {1024, {0xdf112836eec9abbe, 0xd448f502b46b1a7c, 0x9f8edd40c368fdf6, 0x02c4503c63df9182}},
    {2048, {0x4217a3b1924f5cb4, 0x0f7c7a7283b76aff, 0xd3557a3770767b86, 0x4f194cc797e4edaf}},
};

/* RFC 4418 multiplies the words i and i + 4 of each unit, where our NH multiplies neighbors. So the
 * sequence is stored with its words in the order 0, 4, 1, 5, 2, 6, 3, 7. */
static void fill_interleaved(char *p, size_t n, uint32_t seed)
{
    for (size_t i = 0; i < n; i++) {
        const size_t no = i % NH_UNIT_BYTES / 4, place = no % 4 * 2 + no / 4;
        seed = seed * 1664525u + 1013904223u;
        p[i - i % NH_UNIT_BYTES + 4 * place + i % 4] = (char)(seed >> 24);
    }
}

static bool matches_nettle(nh_fn nh)
{
    char key[NH_KEY_BYTES], text[NH_BLOCK_BYTES];
    uint64_t sums[NH_PASSES];
    bool ok = true;

    fill_interleaved(key, sizeof key, 1);
    fill_interleaved(text, sizeof text, 2);
    for (size_t i = 0; i < sizeof nettle_vectors / sizeof *nettle_vectors; i++) {
        nh(key, text, nettle_vectors[i].n, sums);
        ok = ok && memcmp(sums, nettle_vectors[i].sums, sizeof sums) == 0;
    }
    return ok;
}

int main(void)
{
    size_t n_passed = 0, n_run = 0;

    for (; nh_get(n_run) != NULL; n_run++) {
        bool ok = matches_nettle(nh_get(n_run));
        for (size_t n = 0; n <= NH_BLOCK_BYTES; n += NH_UNIT_BYTES) {
            for (size_t offset = 1; offset <= NH_UNIT_BYTES; offset++) {
                ok = ok && is_right(nh_get(n_run), n, offset);
            }
        }
        n_passed += ok;
    }
    (void)printf("NH: %zu of %zu implementations are right\n", n_passed, n_run);
    return n_run > 0 && n_passed == n_run ? 0 : 1;
}

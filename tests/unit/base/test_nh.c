/* Every implementation of NH gives the sums of its definition. This needs no library, so that it
 * can also run in an emulator. */
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/nh.h"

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
    free(key);
    free(text);
    return ok;
}

int main(void)
{
    size_t n_passed = 0, n_run = 0;

    for (; nh_get(n_run) != NULL; n_run++) {
        bool ok = true;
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

/* Specs from outside. Input: kind (one byte), name, 0, JSON. What is taken is sealed, taken again
 * and shown without a trace of the clear credential. */
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include "base/check.h"
#include "base/spec/convert/mend.h"
#include "base/spec/convert/move.h"
#include "raft/command/spec.h"

static const uint8_t seal_key[32] = {7};

static void fuzz_sealed(enum kind kind, struct slice name, struct slice stored)
{
    struct arena arena;
    struct errmsg err;
    struct spec s;
    struct buf out, again;
    int rv;

    arena_init(&arena, NULL);
    buf_init(&out, 1 << 22);
    buf_init(&again, 1 << 22);
    spec_show(kind, stored, &out);
    if (spec_parse(kind, name, stored, &arena, &s, &err) == 0) {
        /* Applying what is shown changes nothing. */
        rv = spec_seal(kind, name, buf_slice(&out), stored, seal_key, &again, &err);
        ASSERT(rv == 0);
        ASSERT(slice_eq(buf_slice(&again), stored));
        if (kind == KIND_PROVIDER && s.provider.api_key.from == SPEC_SECRET_SEALED) {
            buf_clear(&out);
            rv = spec_unseal_of(KIND_PROVIDER, name, &s.provider.api_key, seal_key, &out);
            ASSERT(rv == 0);
        }
        if (kind == KIND_WEBHOOK) {
            buf_clear(&out);
            rv = spec_unseal_of(kind, name, &s.webhook.secret, seal_key, &out);
            ASSERT(rv == 0);
        }
    }
    arena_deinit(&arena);
    buf_deinit(&out);
    buf_deinit(&again);
}

/* Texts that claim to come from another cluster: none of them opens. */
static void fuzz_moved(struct slice text)
{
    uint8_t key[PUBLIC_KEY_BYTES];
    struct errmsg err;
    struct buf out;

    (void)move_key_parse(text, key, &err);
    buf_init(&out, 1 << 20);
    if (slice_starts(text, SLICE(MOVE_PREFIX))) {
        int rv = move_open(seal_key, SLICE("place"), text, &out);
        ASSERT(rv != 0 && out.n == 0);
    }
    buf_deinit(&out);
}

static void fuzz_count_fault(void *n, const char *text)
{
    *(size_t *)n += text[0] != 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    size_t n_faults = 0;
    struct slice all = slice_of((const char *)data, size), name, json;
    struct errmsg err;
    struct arena arena;
    struct spec s;
    struct buf out;
    enum kind kind;
    size_t end;

    if (size == 0) {
        return 0;
    }
    (void)kind_parse(all, &kind);
    fuzz_moved(all);
    kind = (enum kind)(data[0] % KIND_N_);
    all = slice_of(all.p + 1, all.n - 1);
    end = slice_find(all, 0);
    name = slice_of(all.p, end);
    json = end < all.n ? slice_of(all.p + end + 1, all.n - end - 1) : SLICE("");
    arena_init(&arena, NULL);
    spec_find_faults(kind, name, json, fuzz_count_fault, &n_faults);
    if (spec_parse_new(kind, name, json, &arena, &s, &err) == 0) {
        int rv = spec_parse(kind, name, json, &arena, &s, &err);
        ASSERT(n_faults == 0);
        ASSERT(rv == 0); /* What is written can be read. */
        for (size_t i = 0; kind == KIND_RATECARD && i < s.ratecard.n_rates; i++) {
            struct spec_model kept; /* A job must be billed at the prices of its bound. */
            ASSERT(spec_rate_parse(s.ratecard.rates[i].text, &arena, &kept));
            ASSERT(memcmp(&kept.price, &s.ratecard.rates[i].prices.price, sizeof kept.price) == 0);
        }
    }
    arena_deinit(&arena);
    (void)spec_check_level(kind, name, json, 1, &err);
    buf_init(&out, 1 << 22);
    mend_resource(kind, json, &out);
    buf_clear(&out);
    if (spec_seal(kind, name, json, SLICE(""), seal_key, &out, &err) == 0) {
        fuzz_sealed(kind, name, buf_slice(&out));
    }
    buf_deinit(&out);
    return 0;
}

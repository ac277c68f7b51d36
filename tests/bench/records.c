/* Populates the record stores of three stopped nodes for script/bench records. Each node gets its
 * own requests and a replica of the previous node's.
 *
 *   bench_records FOLDER REQUESTS DAYS      FOLDER has master.key, n1-data, n2-data and n3-data */
#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/crypto.h"
#include "base/rng.h"
#include "node/telemetry/store/segment.h"

#define NODES      3
#define BATCH      250
#define SEGMENT    1000000
#define TEAMS      20
#define USERS      50000
#define TEXT_BYTES 40

static int64_t fill_now_ms;

static int64_t fill_wall_ms(struct clock *c)
{
    (void)c;
    return fill_now_ms;
}

static uint64_t fill_mono_us(struct clock *c)
{
    return (uint64_t)fill_wall_ms(c) * 1000;
}

static struct slice fill_name(char to[TEXT_BYTES], const char *prefix, uint64_t n)
{
    return slice_of(to, (size_t)snprintf(to, TEXT_BYTES, "%s%llu", prefix, (unsigned long long)n));
}

static struct slice fill_random(struct rng *g, char *to, size_t from, size_t n, unsigned base)
{
    for (size_t i = from; i < n; i++) {
        to[i] =
            "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"[rng_below(g, base)];
    }
    return slice_of(to, n);
}

/* Appends a random request. All have a user and a session, 25% have a trace, and 1% fail. */
static void fill_row(struct rng *g, unsigned node, struct buf *out)
{
    uint64_t user = rng_below(g, USERS), model = rng_below(g, 8);
    char text[10][TEXT_BYTES] = {"req_"};
    struct row r = {.id = fill_random(g, text[0], 4, 24, 62),
                    .node = fill_name(text[1], "n", node + 1),
                    .team = fill_name(text[2], "team-", user % TEAMS),
                    .key = fill_name(text[3], "key-", user % 200),
                    .user = fill_name(text[4], "user-", user),
                    .session = fill_name(text[5], "session-",
                                         user * 1000 + (uint64_t)fill_now_ms / 3600000 % 1000),
                    .provider = fill_name(text[6], "provider-", model / 3),
                    .model = fill_name(text[7], "model-", model),
                    .seen_us = (uint64_t)fill_now_ms * 1000,
                    .status = 200,
                    .attempts = 1};

    r.model_asked = r.model;
    r.input_tokens = rng_below(g, 8000);
    r.output_tokens = rng_below(g, 1000);
    r.cost_pusd = r.input_tokens * 2500000 + r.output_tokens * 10000000;
    r.first_byte_us = rng_below(g, 900000);
    r.total_us = r.first_byte_us + r.output_tokens * 15000;
    r.overhead_us = rng_below(g, 300);
    r.at_us = r.seen_us - r.total_us / 1000 * 1000;
    if (rng_below(g, 4) == 0) {
        r.trace = fill_random(g, text[8], 0, 32, 16);
        r.parent = fill_random(g, text[9], 0, 16, 16);
    }
    if (rng_below(g, 100) == 0) {
        r.status = 429;
        r.code = SLICE("rate_limited");
        r.why = SLICE("The provider asks to wait.");
    }
    row_add(out, &r);
}

static struct store *fill_open(const char *folder, unsigned node)
{
    static const struct clock_ops ops = {.mono_us = fill_mono_us, .wall_ms = fill_wall_ms};
    static struct clock clock = {.ops = &ops};
    uint8_t master[32], seal[32], key[32];
    struct store *s = NULL;
    char path[4096];
    FILE *f;

    (void)snprintf(path, sizeof path, "%s/master.key", folder);
    f = fopen(path, "re");
    ASSERT(f != NULL);
    ASSERT(fread(master, sizeof master, 1, f) == 1);
    (void)fclose(f);
    crypto_derive(master, "quorate credential seal v1", seal);
    crypto_derive(seal, "quorate records seal v1", key);
    (void)snprintf(path, sizeof path, "%s/n%u-data/records", folder, node + 1);
    ASSERT(store_open(&(struct store_cfg){.dir = path, .key = key, .clock = &clock}, &s, NULL) ==
           0);
    return s;
}

/* Appends @n rows to the node's current segment, on it and on the next node. */
static void fill_append(struct store *stores[NODES], unsigned node, struct slice rows, uint64_t n)
{
    static uint64_t written[NODES];
    uint64_t from = written[node] % SEGMENT;
    const struct piece p = {SEGMENT_ID_MIN + written[node] / SEGMENT * NODES + node,
                            SLICE(""),
                            from,
                            from,
                            from + n,
                            .data = rows};

    ASSERT(segment_append(stores[node], &p, NULL) == (int)n);
    ASSERT(segment_append(stores[(node + 1) % NODES], &p, NULL) == (int)n);
    written[node] += n;
}

int main(int argc, char **argv)
{
    int64_t end_ms = clock_wall_ms(clock_system());
    struct store *stores[NODES];
    uint64_t n, days;
    struct buf rows;
    struct rng g;

    if (argc != 4 || scan_u64(slice_str(argv[2]), 100000000, &n) != 0 ||
        scan_u64(slice_str(argv[3]), 365, &days) != 0) {
        (void)fprintf(stderr, "usage: bench_records FOLDER REQUESTS DAYS\n");
        return 2;
    }
    rng_init_seed(&g, 1);
    buf_init(&rows, STORE_BLOCK_BYTES);
    for (unsigned i = 0; i < NODES; i++) {
        stores[i] = fill_open(argv[1], i);
    }
    for (uint64_t i = 0; i < n; i++) {
        unsigned node = (unsigned)(i / BATCH % NODES);
        fill_now_ms = end_ms - (int64_t)((n - i) * days * 86400000 / n);
        fill_row(&g, node, &rows);
        if ((i + 1) % BATCH == 0 || i + 1 == n) {
            fill_append(stores, node, buf_slice(&rows), i % BATCH + 1);
            buf_clear(&rows);
        }
    }
    for (unsigned i = 0; i < NODES; i++) {
        store_close(stores[i]);
    }
    buf_deinit(&rows);
    return 0;
}

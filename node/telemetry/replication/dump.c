/* A dump takes a census and fetches each segment from the node assigned to it, as repair does. */
#include "node/telemetry/replication/dump.h"

#include "base/check.h"
#include "base/crypto.h"
#include "base/mem.h"
#include "node/telemetry/replication/census.h"
#include "node/telemetry/replication/replication_i.h"

#define DUMP_PLACE   "telemetry dump v1"
#define DUMP_RETRIES 3 /* Censuses in a row without progress, after a node has failed to respond. */

struct dump {
    struct replication *owner;
    struct census census;
    bool has_census;
    size_t next;                /* Its segment that is being read. */
    uint64_t segment, position; /* All rows before these have been returned. */
    unsigned n_retries;
    struct consensus_call call;
    struct letter letter;
    struct dump_result result;
    void (*done)(void *arg, const struct dump_result *r);
    void *arg;
};

static void dump_continue(struct dump *d);

static void dump_on_ended(struct letter *l)
{
    struct dump *d = CONTAINER_OF(l, struct dump, letter);
    const struct dump_result result = d->result;

    d->done(d->arg, &result);
}

static void dump_end(struct dump *d, int status, const char *why)
{
    d->result = (struct dump_result){.status = status};
    errmsg_set(&d->result.err, "%s", why);
    d->letter.deliver = dump_on_ended;
    mailbox_send(d->owner->mailbox, &d->letter);
}

static void dump_on_census(struct census *c)
{
    struct dump *d = CONTAINER_OF(c, struct dump, census);
    uint64_t loose = 0;

    d->next = 0;
    for (size_t i = 0; i < c->n_nodes; i++) {
        loose += c->nodes[i].catalog.loose;
    }
    if (c->is_partial) {
        dump_end(d, Q_EREFUSED,
                 "some records are only on nodes that do not respond; start or remove those nodes");
    } else if (loose > 0) {
        dump_end(d, Q_EBUSY,
                 "records from before the upgrade are still being converted; `quoratectl cluster "
                 "status` shows the progress");
    } else {
        dump_continue(d);
    }
}

static void dump_take_census(struct dump *d)
{
    if (d->has_census) {
        census_end(&d->census);
    }
    d->has_census = true;
    census_begin(&d->census, d->owner, dump_on_census);
}

static void dump_on_pieces(struct consensus_call *k, int status, struct slice answer)
{
    struct dump *d = CONTAINER_OF(k, struct dump, call);
    struct dump_result r = {.status = 1};
    uint64_t position = d->position;
    struct slice rest = answer;
    struct buf chunk;
    struct piece p;

    while (status == 0 && piece_read(&rest, &p) && piece_rows(&p) >= 0) {
        r.rows += SEGMENT_IS_DERIVED(p.id) ? 0 : (uint64_t)piece_rows(&p);
        position = p.to;
    }
    if (status != 0 || rest.n > 0 || position <= d->position) { /* Try the other copy. */
        if (d->n_retries++ < DUMP_RETRIES) {
            dump_take_census(d);
        } else {
            dump_end(d, Q_EREFUSED, "a node cannot read its records; see the nodes' logs");
        }
        return;
    }
    d->n_retries = 0;
    d->position = position;
    buf_init(&chunk, DUMP_CHUNK_BYTES_MAX);
    crypto_seal(d->owner->key, SLICE(DUMP_PLACE), answer, &chunk);
    r.chunk = buf_slice(&chunk);
    d->done(d->arg, &r);
    buf_deinit(&chunk);
}

static void dump_continue(struct dump *d)
{
    const struct listing *l = NULL;
    struct buf body;

    for (; d->next < d->census.n_segments; d->next++) {
        l = &d->census.segments[d->next];
        if (l->entry.id > d->segment) {
            d->segment = l->entry.id;
            d->position = 0;
        }
        if (l->entry.id == d->segment && d->position < l->entry.end) {
            break;
        }
    }
    if (l == NULL || d->next == d->census.n_segments) {
        dump_end(d, 0, "");
        return;
    }
    buf_init(&body, 64);
    buf_add_u64le(&body, d->segment);
    buf_add_u64le(&body, d->position);
    d->call = (struct consensus_call){.to = d->census.nodes[l->node].call.to,
                                      .what = RECORDS_CALL_FETCH,
                                      .body = buf_slice(&body),
                                      .cb = dump_on_pieces};
    replication_call(d->owner, &d->call);
    buf_deinit(&body);
}

struct dump *dump_new(struct replication *n)
{
    struct dump *d = mem_zalloc(sizeof *d);

    d->owner = n;
    return d;
}

void dump_next(struct dump *d, void (*done)(void *arg, const struct dump_result *r), void *arg)
{
    d->done = done;
    d->arg = arg;
    if (!replication_has_segments(d->owner)) {
        dump_end(d, Q_EVERSION, "records can be saved only after the upgrade is finalized");
    } else if (!d->has_census) {
        dump_take_census(d);
    } else {
        dump_continue(d);
    }
}

void dump_free(struct dump *d)
{
    if (d->has_census) {
        census_end(&d->census);
    }
    mem_free(d);
}

int dump_load(struct store *s, const uint8_t key[32], struct slice chunk, struct errmsg *err)
{
    struct slice rest;
    struct buf pieces;
    struct piece p;
    int rv, rows = 0;

    buf_init(&pieces, DUMP_CHUNK_BYTES_MAX);
    rv = crypto_open(key, SLICE(DUMP_PLACE), chunk, &pieces);
    for (rest = buf_slice(&pieces); rv >= 0 && rest.n > 0;) {
        rv = piece_read(&rest, &p) ? segment_append(s, &p, NULL) : Q_EPROTO;
        rows += rv > 0 && !SEGMENT_IS_DERIVED(p.id) ? rv : 0;
    }
    buf_deinit(&pieces);
    if (rv < 0) {
        errmsg_set(err, "the saved records cannot be loaded: %s",
                   store_failure(s) != NULL ? store_failure(s)->text
                   : rv == Q_EPERM          ? "they are damaged, or need another master key"
                   : rv == Q_ECONFLICT      ? "a part is missing"
                                            : err_str(rv));
    }
    return rv < 0 ? rv : rows;
}

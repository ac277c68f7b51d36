/* Frames between nodes. */
#include <stddef.h>
#include <stdint.h>

#include "base/check.h"
#include "base/mem.h"
#include "raft/cluster/consensus.h"
#include "raft/link/wire.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

static void fuzz_raft(struct slice body)
{
    struct raft_message m;

    if (wire_read_raft(body, NULL, &m) != 0) {
        return;
    }
    if (m.type == RAFT_APPEND_ENTRIES && m.append_entries.n_entries > 0) {
        raft_free(m.append_entries.entries[0].batch);
        mem_free(m.append_entries.entries);
    } else if (m.type == RAFT_INSTALL_SNAPSHOT) {
        raft_configuration_close(&m.install_snapshot.conf);
        raft_free(m.install_snapshot.data.base);
    }
}

/* A message that decodes must encode to a frame that decodes too. */
#define ROUND_TRIP(type, decode, encode, ...)                 \
    do {                                                      \
        struct type message;                                  \
        if (decode(body, a, &message) == 0) {                 \
            buf_clear(out);                                   \
            encode(out, ##__VA_ARGS__, &message);             \
            ASSERT(decode(fuzz_body(out), a, &message) == 0); \
        }                                                     \
    } while (0)

static struct slice fuzz_body(const struct buf *encoded)
{
    struct wire_frame frame;
    size_t n;

    ASSERT(wire_next(buf_slice(encoded), &frame, &n) == 1 && n == encoded->n);
    return frame.body;
}

static void fuzz_messages(struct slice body, struct arena *a, struct buf *out)
{
    ROUND_TRIP(wire_hello, wire_read_hello, wire_hello);
    ROUND_TRIP(wire_submit, wire_read_submit, wire_submit);
    ROUND_TRIP(wire_result, wire_read_result, wire_result);
    ROUND_TRIP(sync_req, wire_read_sync, wire_sync);
    ROUND_TRIP(sync_reply, wire_read_sync_reply, wire_sync_reply);
    ROUND_TRIP(sync_recall, wire_read_recall, wire_recall);
    ROUND_TRIP(wire_snapshot_get, wire_read_snapshot_get, wire_snapshot_get);
    ROUND_TRIP(wire_snapshot_chunk, wire_read_snapshot_chunk, wire_snapshot_chunk);
    ROUND_TRIP(wire_gone, wire_read_gone, wire_gone);
    ROUND_TRIP(wire_transfer, wire_read_transfer, wire_transfer);
    ROUND_TRIP(wire_join, wire_read_join, wire_join);
    ROUND_TRIP(wire_join_reply, wire_read_join_reply, wire_join_reply);
    ROUND_TRIP(wire_relay, wire_read_relay, wire_relay);
    ROUND_TRIP(wire_links, wire_read_links, wire_links);
    ROUND_TRIP(wire_ballot, wire_read_ballot, wire_ballot);
    (void)wire_read_vote(body, &(struct raft_message){0});
    ROUND_TRIP(wire_seen, wire_read_seen, wire_seen);
    ROUND_TRIP(wire_ask, wire_read_ask, wire_ask, WIRE_ASK);
    ROUND_TRIP(wire_call, wire_read_call, wire_call, WIRE_CALL);
    ROUND_TRIP(permit_ask, wire_read_permit, wire_permit);
    ROUND_TRIP(permit_answer, wire_read_permit_answer, wire_permit_answer);
    ROUND_TRIP(health_report, wire_read_health, wire_health, WIRE_HEALTH);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    struct slice s = slice_of((const char *)data, n);
    struct wire_frame frame;
    struct arena a;
    struct buf out;
    size_t took;

    arena_init(&a, NULL);
    buf_init(&out, WIRE_FRAME_BYTES_MAX);
    (void)wire_next(s, &frame, &took);
    fuzz_raft(s);
    fuzz_messages(s, &a, &out);
    buf_deinit(&out);
    arena_deinit(&a);
    return 0;
}

/* AppendEntries in frames: whatever the library puts into one message arrives whole, in order, in
 * frames that a reader lets through. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include <string.h>

#include "base/check.h"
#include "base/mem.h"
#include "raft/command/cmd.h"
#include "raft/engine/engine_log.h"
#include "raft/link/wire.h"

static struct raft_append_entries seen[64]; /* Their entries' memory is given back. */
static size_t n_seen;
static raft_index next_index;
static size_t largest;

static void look_at(void *arg, const struct raft_message *part, struct entry *const *entries)
{
    struct raft_message m;
    struct wire_frame f;
    struct buf b;
    struct slice bytes;
    size_t took;

    (void)arg;
    buf_init(&b, WIRE_FRAME_BYTES_MAX + 4096);
    wire_raft(&b, part, entries);
    bytes = buf_slice(&b);
    largest = bytes.n > largest ? bytes.n : largest;
    assert_int_equal(wire_next(bytes, &f, &took), 1);
    assert_int_equal(took, bytes.n);
    assert_int_equal(wire_read_raft(f.body, NULL, &m), 0);
    assert_true(n_seen < ARRAY_LEN(seen));
    for (unsigned i = 0; i < m.append_entries.n_entries; i++) {
        raft_index index = m.append_entries.prev_log_index + 1 + i;
        raft_index said;
        assert_int_equal(index, next_index++);
        memcpy(&said, m.append_entries.entries[i].buf.base, sizeof said);
        assert_int_equal(said, index);
        assert_int_equal(m.append_entries.entries[i].term, 1 + index / 10);
    }
    seen[n_seen++] = m.append_entries;
    if (m.append_entries.n_entries > 0) {
        raft_free(m.append_entries.entries[0].batch);
        mem_free(m.append_entries.entries);
    }
    buf_deinit(&b);
}

static void send_entries(raft_index first, unsigned n, size_t bytes, raft_index commit)
{
    struct entry **entries = mem_zalloc((n + 1) * sizeof *entries);
    struct raft_message m = {.type = RAFT_APPEND_ENTRIES, .server_id = 2, .server_address = "b"};
    char *data = mem_zalloc(bytes);

    n_seen = 0;
    largest = 0;
    next_index = first;
    for (unsigned i = 0; i < n; i++) {
        raft_index index = first + i;
        memcpy(data, &index, sizeof index);
        entries[i] = entry_new(1 + index / 10, RAFT_COMMAND, data, bytes);
    }
    m.append_entries.term = 1 + (first + n) / 10;
    m.append_entries.prev_log_index = first - 1;
    m.append_entries.prev_log_term = 1 + (first - 1) / 10;
    m.append_entries.leader_commit = commit;
    m.append_entries.n_entries = n;
    engine_append_parts(&m, entries, look_at, NULL);
    assert_int_equal(next_index, first + n);
    for (unsigned i = 0; i < n; i++) {
        mem_free(entries[i]);
    }
    mem_free(entries);
    mem_free(data);
}

/* Bug: a message of more entries than a reader takes was dropped there without a word. */
static void all_that_is_in_flight_arrives(void **state)
{
    (void)state;
    send_entries(100, 8192, 16, 90);
    assert_true(n_seen >= 2);
}

/* Bug: more bytes than a frame holds ended the process. */
static void large_entries_are_cut_into_frames(void **state)
{
    (void)state;
    send_entries(7, 50, CMD_BYTES_MAX - 64, 0);
    assert_int_equal(n_seen, 50);
    assert_true(largest <= CMD_BYTES_MAX + 4096);
}

static void frames_stay_small(void **state)
{
    (void)state;
    send_entries(1, 4000, 1000, 0);
    assert_true(largest < WIRE_APPEND_BYTES_MAX + 128 * 1024);
    send_entries(1, 3, 1000, 0);
    assert_int_equal(n_seen, 1);
}

/* What a part does not hold, a receiver must not take for committed: it may have an older
 * leader's entries there. */
static void a_part_commits_no_more_than_it_holds(void **state)
{
    (void)state;
    send_entries(100, 5000, 128, 4000);
    assert_true(n_seen > 2);
    for (size_t i = 0; i < n_seen; i++) {
        raft_index end = seen[i].prev_log_index + seen[i].n_entries;
        assert_int_equal(seen[i].leader_commit, end < 4000 ? end : 4000);
        assert_int_equal(seen[i].prev_log_term, 1 + seen[i].prev_log_index / 10);
    }
}

static void what_the_leader_sees_arrives_and_no_more_than_a_cluster_has(void **state)
{
    struct wire_seen m = {.n = MEMBERS_MAX}, back;
    struct wire_frame f;
    struct buf b;
    size_t took;

    (void)state;
    for (size_t i = 0; i < m.n; i++) {
        m.members[i] = (struct wire_seen_member){i + 1, UINT64_MAX - i, i == 3 ? -1 : (int64_t)i};
    }
    buf_init(&b, 4096);
    wire_seen(&b, &m);
    assert_int_equal(wire_next(buf_slice(&b), &f, &took), 1);
    assert_int_equal(f.type, WIRE_SEEN);
    assert_int_equal(wire_read_seen(f.body, NULL, &back), 0);
    assert_int_equal(back.n, MEMBERS_MAX);
    assert_true(back.members[3].heard_ms == -1 && back.members[14].raft_id == 15 &&
                back.members[14].match_index == UINT64_MAX - 14);
    /* [[...]] of three more fields: an array of array 16 (0xdc) with a larger count. */
    ((char *)(uintptr_t)f.body.p)[3] = (char)((MEMBERS_MAX + 1) * 3);
    assert_int_equal(wire_read_seen(f.body, NULL, &back), Q_EPROTO);
    buf_deinit(&b);
}

static void only_votes_are_read_from_a_ballot(void **state)
{
    static const int types[] = {RAFT_REQUEST_VOTE, RAFT_REQUEST_VOTE_RESULT, RAFT_APPEND_ENTRIES,
                                RAFT_APPEND_ENTRIES_RESULT, RAFT_TIMEOUT_NOW};
    struct raft_message back;
    struct wire_frame f;
    struct buf b;
    size_t took;

    (void)state;
    for (size_t i = 0; i < sizeof types / sizeof *types; i++) {
        struct raft_message m;
        memset(&m, 0, sizeof m);
        m.type = (enum raft_message_type)types[i];
        buf_init(&b, 4096);
        wire_raft(&b, &m, NULL);
        assert_int_equal(wire_next(buf_slice(&b), &f, &took), 1);
        assert_int_equal(wire_read_vote(f.body, &back), i < 2 ? 0 : Q_EPROTO);
        buf_deinit(&b);
    }
}

/* Each cut is copied, so that the sanitizer sees a read past its end. */
static void a_configuration_that_is_cut_short_is_refused(void **state)
{
    struct raft_configuration conf, back;
    struct raft_buffer whole;

    (void)state;
    raft_configuration_init(&conf);
    assert_int_equal(raft_configuration_add(&conf, 1, "127.0.0.1:1", RAFT_VOTER), 0);
    assert_int_equal(raft_configuration_add(&conf, 2, "127.0.0.1:22", RAFT_STANDBY), 0);
    assert_int_equal(raft_configuration_encode(&conf, &whole), 0);
    for (size_t n = 1; n <= whole.len; n++) {
        char *cut = memcpy(mem_alloc(n), whole.base, n);
        int rv = raft_conf_decode(slice_of(cut, n), &back);
        /* The library pads its 52 bytes to a multiple of 8. */
        assert_int_equal(rv, n < 52 ? RAFT_MALFORMED : 0);
        if (rv == 0) {
            assert_string_equal(back.servers[1].address, "127.0.0.1:22");
            assert_int_equal(back.servers[1].role, RAFT_STANDBY);
            raft_configuration_close(&back);
        }
        mem_free(cut);
    }
    raft_free(whole.base);
    raft_configuration_close(&conf);
}

static void the_largest_answer_to_a_sync_arrives(void **state)
{
    static struct sync_grant grants[2 * SYNC_ITEMS_MAX];
    struct sync_reply r = {.grants = grants, .n_grants = ARRAY_LEN(grants), .resumes = 3}, back;
    struct arena arena;
    struct buf b;

    (void)state;
    arena_init(&arena, NULL);
    buf_init(&b, WIRE_FRAME_BYTES_MAX);
    wire_sync_reply(&b, &r);
    assert_int_equal(
        wire_read_sync_reply(slice_of(b.p + WIRE_HEAD_BYTES, b.n - WIRE_HEAD_BYTES), &arena, &back),
        0);
    assert_true(back.n_grants == r.n_grants && back.resumes == r.resumes);
    buf_deinit(&b);
    arena_deinit(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(all_that_is_in_flight_arrives),
        cmocka_unit_test(large_entries_are_cut_into_frames),
        cmocka_unit_test(the_largest_answer_to_a_sync_arrives),
        cmocka_unit_test(frames_stay_small),
        cmocka_unit_test(a_part_commits_no_more_than_it_holds),
        cmocka_unit_test(what_the_leader_sees_arrives_and_no_more_than_a_cluster_has),
        cmocka_unit_test(only_votes_are_read_from_a_ballot),
        cmocka_unit_test(a_configuration_that_is_cut_short_is_refused),
    };

    return cmocka_run_group_tests_name("wire", tests, NULL, NULL);
}

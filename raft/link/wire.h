/* Frames between nodes (TLS 1.3, both certificates).
 *
 *   0       4       5      6       8              8+n
 *   | len n | ver=1 | type | flags | msgpack body |      little endian, n <= WIRE_FRAME_BYTES_MAX
 *
 * Bodies are msgpack arrays; unknown trailing fields and unknown types are ignored. Version bumps
 * when a field changes meaning. Decoding checks every type and size. Fuzzed. */
#ifndef RAFT_WIRE_H_
#define RAFT_WIRE_H_

#include <raft.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/arena.h"
#include "base/buf.h"
#include "base/err.h"
#include "base/limits.h"
#include "raft/command/sync.h"
#include "raft/engine/engine.h"
#include "raft/state/breaker.h"
#include "raft/state/permit.h"

#define WIRE_VERSION        1
#define WIRE_SERVERS_BYTES  (16u << 10)       /* Room for a frame that lists the servers. */
#define WIRE_TIME_MS_MAX    253402300799999ll /* The end of the year 9999. */
#define WIRE_HEAD_BYTES     8
#define WIRE_CALL_BYTES_MAX (31u << 19) /* Below feature level 7, nodes accept only 4 MiB. */

enum wire_type {
    WIRE_HELLO = 1, /* Also the answer to one. */
    WIRE_RAFT = 2,  /* One raft message; the first field tells which. */
    WIRE_SUBMIT = 3,
    WIRE_RESULT = 4,
    WIRE_SYNC = 5,
    WIRE_SYNC_REPLY = 6,
    WIRE_RECALL = 7,
    WIRE_SNAPSHOT_GET = 8,
    WIRE_SNAPSHOT_CHUNK = 9,
    WIRE_JOIN = 10,
    WIRE_JOIN_REPLY = 11,
    WIRE_ASK = 12,       /* To the leader: as of which index may I read? seq */
    WIRE_ASK_REPLY = 13, /* seq, status, index */
    WIRE_PROBE = 14,     /* The leader to all: is my term still yours? term, seq */
    WIRE_PROBE_ACK = 15, /* It is. term, seq */
    WIRE_GONE = 16,      /* Answers a hello: that disk is no member's any more. */
    WIRE_TRANSFER = 17,  /* To the leader: hand over. */
    WIRE_PERMIT = 18,    /* To the leader: what I give back and want of rate limits. */
    WIRE_PERMIT_ANSWER = 19,
    WIRE_SEEN = 20,          /* The leader to all, once a second: how far everybody is. */
    WIRE_HEALTH = 21,        /* To the leader: how providers answered. */
    WIRE_HEALTH_SHARED = 22, /* The leader to all: how they answered everybody. */
    WIRE_CALL = 23,          /* Any node to any other: a question of the program above consensus. */
    WIRE_CALL_ANSWER = 24,
    /* WIRE_JOIN of a gateway or a forgotten member, which an older leader would misread. */
    WIRE_ADMIT = 25,
    WIRE_FOLLOW = 26,  /* A gateway to a server: send me the log from `index` on; 0: stop. */
    WIRE_RELAY = 27,   /* A call or an answer between two gateways, by way of a server. */
    WIRE_STALLED = 29, /* Answers a hello: our disk is stalled. It has no fields. Level 8. */
    WIRE_LINKS = 30,   /* Who reaches the nodes that somebody does not hear. */
    WIRE_BALLOT = 31   /* A vote, or the request for one, by way of a third voter. */
};

enum wire_sender {
    WIRE_SERVER,
    WIRE_GATEWAY,     /* On its standing link, which also carries what the server sends to it. */
    WIRE_GATEWAY_CALL /* On a link for one conversation. */
};

struct wire_servers {
    struct wire_server {
        uint64_t raft_id;
        struct slice name, peer_addr;
    } of[MEMBERS_MAX];
    size_t n;
};
struct wire_hello {
    struct slice uuid; /* 16 bytes; "" before the node belongs to a cluster. */
    struct slice name, peer_addr;
    uint64_t raft_id;
    int64_t wall_ms;
    enum wire_sender sender;
    bool seeks; /* It has lost the cluster, and asks which servers can be reached. */
    struct wire_servers servers;
};
struct wire_submit {
    uint64_t seq;
    struct slice cmd;
};
struct wire_result {
    uint64_t seq;
    int64_t status; /* Q_ENOTLEADER: not submitted. Q_EUNKNOWN: may be committed. */
    uint64_t index, revision;
    struct slice err;
};
struct wire_snapshot_get {
    uint64_t index;
    uint32_t chunk;
};
struct wire_snapshot_chunk {
    uint64_t index;
    uint32_t chunk;
    bool last, found;
    struct slice bytes;
};
struct wire_gone {
    uint64_t raft_id;
    bool may_return; /* It was only forgotten, and may ask the leader to admit it again. */
};
struct wire_relay {
    uint64_t raft_id; /* To the server: the recipient. From the server: the sender. */
    struct slice frame;
};
struct wire_transfer {
    uint64_t raft_id; /* 0: to whom you like. */
};
struct wire_join {
    struct slice name, peer_addr, gateway_addr, region, version, key_check;
    uint32_t level; /* The feature level that the program knows; 0 from programs below 7. */
    bool gateway;
    bool founds;       /* It asks a node without a cluster for its pledge (cluster/found.c). */
    uint64_t raft_id;  /* Of a forgotten member, or 0. */
    struct slice uuid; /* Of the cluster that its disk belongs to, or "". */
};
struct wire_join_reply {
    int64_t status;
    struct slice leader_addr; /* Where to ask when status is Q_ENOTLEADER. */
    uint64_t raft_id;
    struct slice uuid, err;
    struct slice name; /* Of the node that answers with Q_ENOTLEADER. */
    bool pledged;
    struct wire_servers servers; /* For a gateway that is admitted. */
};
struct wire_seen {
    struct wire_seen_member {
        uint64_t raft_id, match_index;
        int64_t heard_ms; /* Since the leader heard of it; -1 never. */
    } members[MEMBERS_MAX];
    size_t n;
    uint64_t term;
    int64_t now_ms; /* The cluster's time; 0 if the leader does not report it. */
};
enum wire_reach { WIRE_PROBING, WIRE_REACHED, WIRE_MISSED };
struct wire_links {
    bool may_lead; /* The sender would keep the leadership. */
    struct wire_sighting {
        uint64_t by, of;
        enum wire_reach reach;
    } *of;
    size_t n;
};
struct wire_ballot {
    uint64_t from, to;
    struct slice frame;
};
/* The four kinds of frame about reads, and WIRE_FOLLOW. Fields that a kind does not use are 0. */
struct wire_ask {
    uint64_t seq, term;
    int64_t status; /* 0, or Q_ENOTLEADER: ask somebody else. */
    uint64_t index;
};

struct wire_call { /* A question, or the answer to it. */
    uint64_t seq;
    int64_t what; /* Which question; of an answer its status: 0 or Q_E... */
    struct slice body;
};

/* A frame is begun, its body packed, and ended, all into one buffer. */
void wire_hello(struct buf *out, const struct wire_hello *m);
/* @entries: of an AppendEntries, in the place of m->append_entries.entries. */
void wire_raft(struct buf *out, const struct raft_message *m, struct entry *const *entries);
void wire_submit(struct buf *out, const struct wire_submit *m);
void wire_result(struct buf *out, const struct wire_result *m);
void wire_sync(struct buf *out, const struct sync_req *m);
void wire_sync_reply(struct buf *out, const struct sync_reply *m);
void wire_recall(struct buf *out, const struct sync_recall *m);
void wire_snapshot_get(struct buf *out, const struct wire_snapshot_get *m);
void wire_snapshot_chunk(struct buf *out, const struct wire_snapshot_chunk *m);
void wire_gone(struct buf *out, const struct wire_gone *m);
void wire_stalled(struct buf *out);
void wire_relay(struct buf *out, const struct wire_relay *m);
void wire_transfer(struct buf *out, const struct wire_transfer *m);
void wire_join(struct buf *out, const struct wire_join *m);
void wire_join_reply(struct buf *out, const struct wire_join_reply *m);
void wire_permit(struct buf *out, const struct permit_ask *m);
void wire_permit_answer(struct buf *out, const struct permit_answer *m);
void wire_health(struct buf *out, enum wire_type type, const struct health_report *m);
void wire_seen(struct buf *out, const struct wire_seen *m);
void wire_links(struct buf *out, const struct wire_links *m);
void wire_ballot(struct buf *out, const struct wire_ballot *m);
void wire_ask(struct buf *out, enum wire_type type, const struct wire_ask *m);
void wire_call(struct buf *out, enum wire_type type, const struct wire_call *m);

struct wire_frame {
    enum wire_type type;
    struct slice body;
};
/* Looks at the beginning of @bytes: 1 a whole frame (*ret, *ret_n bytes), 0 more bytes are needed,
 * Q_EPROTO. */
int wire_next(struct slice bytes, struct wire_frame *ret, size_t *ret_n);

/* Slices point into the body or @arena. Q_EPROTO. */
int wire_read_hello(struct slice body, struct arena *a, struct wire_hello *ret);
/* Memory for raft as the engine expects it: one raft_malloc batch of entries, an array by
 * mem_alloc; a decoded configuration. server_id and address are the caller's to fill. */
int wire_read_raft(struct slice body, struct arena *a, struct raft_message *ret);
int wire_read_vote(struct slice body, struct raft_message *ret); /* Refuses other Raft messages. */
int wire_read_submit(struct slice body, struct arena *a, struct wire_submit *ret);
int wire_read_result(struct slice body, struct arena *a, struct wire_result *ret);
int wire_read_sync(struct slice body, struct arena *a, struct sync_req *ret);
int wire_read_sync_reply(struct slice body, struct arena *a, struct sync_reply *ret);
int wire_read_recall(struct slice body, struct arena *a, struct sync_recall *ret);
int wire_read_snapshot_get(struct slice body, struct arena *a, struct wire_snapshot_get *ret);
int wire_read_snapshot_chunk(struct slice body, struct arena *a, struct wire_snapshot_chunk *ret);
int wire_read_gone(struct slice body, struct arena *a, struct wire_gone *ret);
int wire_read_relay(struct slice body, struct arena *a, struct wire_relay *ret);
int wire_read_transfer(struct slice body, struct arena *a, struct wire_transfer *ret);
int wire_read_join(struct slice body, struct arena *a, struct wire_join *ret);
int wire_read_join_reply(struct slice body, struct arena *a, struct wire_join_reply *ret);
int wire_read_permit(struct slice body, struct arena *a, struct permit_ask *ret);
int wire_read_permit_answer(struct slice body, struct arena *a, struct permit_answer *ret);
int wire_read_health(struct slice body, struct arena *a, struct health_report *ret);
int wire_read_seen(struct slice body, struct arena *a, struct wire_seen *ret);
int wire_read_links(struct slice body, struct arena *a, struct wire_links *ret);
int wire_read_ballot(struct slice body, struct arena *a, struct wire_ballot *ret);
int wire_read_ask(struct slice body, struct arena *a, struct wire_ask *ret);
int wire_read_call(struct slice body, struct arena *a, struct wire_call *ret);

#endif /* RAFT_WIRE_H_ */

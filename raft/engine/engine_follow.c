/* The log for gateways, on both ends. A gateway is not in the configuration and never steps the
 * library. Any server sends it what is committed and applied there, in Raft's own messages. That is
 * the same on all servers, so there are no terms to compare and nothing to acknowledge or store. */
#include "base/check.h"
#include "base/limits.h"
#include "base/mem.h"
#include "raft/engine/engine_i.h"

/* --- a server --- */

static void engine_feed_snapshot(struct engine *e, raft_id to)
{
    struct raft_message m = {.type = RAFT_INSTALL_SNAPSHOT, .server_id = to, .server_address = ""};

    m.install_snapshot = (struct raft_install_snapshot){.last_index = e->snapshot.index,
                                                        .last_term = e->snapshot.term,
                                                        .conf = e->snapshot.conf,
                                                        .conf_index = e->snapshot.conf_index};
    e->ops->send(e->ctx, &m, NULL);
}

raft_index engine_feed(struct engine *e, raft_id to, raft_index next)
{
    struct raft_message m = {.type = RAFT_APPEND_ENTRIES, .server_id = to, .server_address = ""};
    size_t bytes = 0;
    unsigned n = 0;

    if (e->installing || e->halted || next > e->applied) {
        return next;
    }
    if (engine_log_get(&e->log, next) == NULL) {
        engine_feed_snapshot(e, to);
        return 0;
    }
    for (; next + n <= e->applied && n < WIRE_ENTRIES_MAX && bytes < WIRE_APPEND_BYTES_MAX; n++) {
        bytes += engine_log_get(&e->log, next + n)->n;
    }
    m.append_entries = (struct raft_append_entries){
        .prev_log_index = next - 1, .leader_commit = e->applied, .n_entries = n};
    e->ops->send(e->ctx, &m, engine_log_at(&e->log, next));
    return next + n;
}

/* --- a gateway --- */

void engine_follow(struct engine *e)
{
    e->follows = true;
    engine_log_reset(&e->log, 1);
}

void engine_follow_apply(struct engine *e)
{
    for (const struct entry *entry; !e->halted && (entry = engine_next_ready(e)) != NULL;) {
        const struct slice data = slice_of(entry->data, entry->n);

        e->applied++;
        e->ops->apply(e->ctx, e->applied, entry->term, entry->type, data);
        if (e->halted) { /* That one was not applied. */
            e->applied--;
        } else if (entry->type == RAFT_CHANGE) {
            raft_configuration_close(&e->conf);
            ASSERT(raft_conf_decode(data, &e->conf) == 0);
        }
    }
    engine_log_trim(&e->log, e->applied + 1);
}

/* The log holds only the entries that wait behind a delayed one. */
static void engine_follow_append(struct engine *e, struct raft_append_entries *a)
{
    for (unsigned i = 0; i < a->n_entries && !e->halted; i++) {
        const struct raft_entry *in = &a->entries[i];

        if (a->prev_log_index + i == engine_last(e)) {
            engine_log_push(&e->log,
                            entry_new(in->term, (uint16_t)in->type, in->buf.base, in->buf.len));
        }
    }
    engine_follow_apply(e);
    if (a->n_entries > 0) {
        raft_free(a->entries[0].batch);
        mem_free(a->entries);
    }
}

/* @s may be gone after the callback. */
static void engine_follow_install(struct engine *e, struct raft_install_snapshot *s)
{
    raft_free(s->data.base);
    if (s->last_index <= e->applied || e->halted) {
        raft_configuration_close(&s->conf);
        return;
    }
    raft_configuration_close(&e->conf);
    e->conf = s->conf;
    e->applied = e->snapshot.index = s->last_index;
    engine_log_reset(&e->log, e->applied + 1);
    e->ops->snapshot_restored(e->ctx, &e->snapshot);
}

void engine_follow_receive(struct engine *e, struct raft_message *m)
{
    if (m->type == RAFT_APPEND_ENTRIES) {
        engine_follow_append(e, &m->append_entries);
    } else if (m->type == RAFT_INSTALL_SNAPSHOT) {
        engine_follow_install(e, &m->install_snapshot);
    }
}

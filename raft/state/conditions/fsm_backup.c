/* FSM_T_BACKUP: the name of a schedule -> struct backup_outcome. */
#include "raft/state/time/fsm_time.h"

static int outcome_read(struct slice value, struct backup_outcome *ret)
{
    struct record_reader r = {value, false};

    ret->revision = record_u64(&r);
    ret->started_ms = record_i64(&r);
    ret->ended_ms = record_i64(&r);
    ret->node = record_text(&r);
    ret->error = record_text(&r);
    ret->success_ms = record_i64(&r);
    ret->file = record_text(&r);
    ret->bytes = record_u64(&r);
    return record_end(&r);
}

static bool outcome_is_time(int64_t ms)
{
    return ms >= 0 && ms <= FSM_TIME_MS_MAX;
}

int fsm_backup_bind(void *head, struct slice key, struct slice value)
{
    struct backup_outcome o;

    (void)head;
    return key.n > 0 && outcome_read(value, &o) == 0 && outcome_is_time(o.started_ms) &&
                   outcome_is_time(o.ended_ms) && outcome_is_time(o.success_ms)
               ? 0
               : Q_EPROTO;
}

struct backup_outcome fsm_backup_outcome(const struct fsm *f, struct slice name)
{
    const struct table_rec *rec = table_get(&f->tables[FSM_T_BACKUP], name);
    struct backup_outcome o = {.node = SLICE(""), .error = SLICE(""), .file = SLICE("")};

    if (rec != NULL) {
        (void)outcome_read(table_value(rec), &o); /* It was checked when it was stored. */
    }
    return o;
}

void fsm_backup_drop(struct fsm *f, struct slice name)
{
    (void)table_remove(&f->tables[FSM_T_BACKUP], name);
}

static void outcome_put(struct fsm *f, struct slice name, const struct backup_outcome *o)
{
    struct buf *value = fsm_value(f);

    buf_add_slice(fsm_key(f), name);
    buf_add_u64le(value, o->revision);
    buf_add_u64le(value, (uint64_t)o->started_ms);
    buf_add_u64le(value, (uint64_t)o->ended_ms);
    record_add_text(value, o->node);
    record_add_text(value, o->error);
    buf_add_u64le(value, (uint64_t)o->success_ms);
    record_add_text(value, o->file);
    buf_add_u64le(value, o->bytes);
    fsm_put(f, FSM_T_BACKUP);
}

/* Without a revision the schedule is due at once, so a backup with the right time follows. */
void fsm_backup_rewind(struct fsm *f, const struct rewind *r)
{
    for (struct resource at = {0}; fsm_next(f, KIND_BACKUP, &at);) {
        struct backup_outcome o = fsm_backup_outcome(f, at.name);
        if (o.ended_ms > r->to_ms) {
            o.revision = 0;
            o.started_ms = rewind_past(r, o.started_ms);
            o.ended_ms = r->to_ms;
            o.success_ms = rewind_past(r, o.success_ms);
            outcome_put(f, at.name, &o);
        }
    }
}

/* A former leader may report after its successor has, or after the schedule has changed. */
void fsm_backup_apply(struct fsm *f, const struct cmd *c)
{
    const struct cmd_backup *b = &c->backup;
    const struct backup_outcome old = fsm_backup_outcome(f, b->name);
    const bool stored = b->file.n > 0;
    const int64_t started_ms = b->started_ms < f->s.now_ms ? b->started_ms : f->s.now_ms;
    struct resource r;

    if (stored && !slice_eq(b->file, old.file)) { /* The copy exists even if the report is late. */
        fsm_note_backup(f, c);
    }
    if (!fsm_get(f, KIND_BACKUP, b->name, &r) || r.revision != b->revision ||
        (old.revision == b->revision && started_ms < old.started_ms)) {
        return;
    }
    outcome_put(f, b->name,
                &(struct backup_outcome){.revision = b->revision,
                                         .started_ms = started_ms,
                                         .ended_ms = f->s.now_ms,
                                         .node = c->origin,
                                         .error = b->error,
                                         .success_ms = stored ? started_ms : old.success_ms,
                                         .file = stored ? b->file : old.file,
                                         .bytes = stored ? b->bytes : old.bytes});
}

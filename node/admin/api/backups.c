/* Downloads a backup as fast as the client reads it, and reports on the schedules. */
#include "node/admin/api/api_i.h"
#include "node/admin/api/rights/access.h"
#include "node/backup/schedule.h"

struct download {
    struct backup_stream *stream;
    bool is_reading, has_ended;
};

static void backups_on_piece(void *arg, const struct backup_piece *p);

static void backups_read(struct call *c)
{
    CALL_STATE(c, download)->is_reading = true;
    backup_stream_next(CALL_STATE(c, download)->stream, c->api->mailbox, backups_on_piece, c);
}

static void backups_send(struct call *c, const struct backup_piece *p)
{
    struct headers h;
    bool has_room;

    if (!exchange_responded(c->exchange)) {
        access_note(c, ACCESS_BACKUP, call_flag(c, "telemetry") ? "state and records" : "state");
        call_begin_head(c, &h);
        headers_add_str(&h, "content-type", "application/octet-stream");
        exchange_respond(c->exchange, 200, &h, -1);
    }
    has_room = call_send_part(c, p->bytes);
    if (p->status != 0) {
        exchange_abort(c->exchange);
    } else if (p->is_last) {
        exchange_end(c->exchange, NULL);
    } else if (has_room) {
        backups_read(c);
    }
}

static void backups_on_piece(void *arg, const struct backup_piece *p)
{
    struct call *c = arg;

    CALL_STATE(c, download)->is_reading = false;
    CALL_STATE(c, download)->has_ended = p->is_last;
    if (c->exchange == NULL) {
        call_free(c);
    } else if (p->status == 0 || exchange_responded(c->exchange)) {
        backups_send(c, p);
    } else if (p->status == Q_EVERSION) {
        call_refuse(c, 409, "conflict", "No backup was taken: %s.", p->why);
    } else {
        call_refuse(c, 503, "backup_unavailable", "No backup was taken: %s.", p->why);
    }
}

static void backups_on_writable(struct call *c)
{
    if (!CALL_STATE(c, download)->is_reading && !CALL_STATE(c, download)->has_ended) {
        backups_read(c);
    }
}

/* A read that is in flight frees the call. */
static void backups_on_close(struct call *c)
{
    c->done = c->done && !CALL_STATE(c, download)->is_reading;
}

static void backups_deinit(struct call *c)
{
    if (CALL_STATE(c, download)->stream != NULL) {
        backup_stream_free(CALL_STATE(c, download)->stream);
    }
}

static void backups_begin(struct call *c)
{
    c->state.on_writable = backups_on_writable;
    backups_read(c);
}

static void backups_run_download(struct call *c)
{
    const struct api_cfg *cfg = &c->api->cfg;
    const struct backup_sources from = {cfg->raft_mailbox, cfg->consensus, cfg->finder->authored,
                                        cfg->finder->replication};

    CALL_STATE(c, download)->stream = backup_stream_new(&from, call_flag(c, "telemetry"));
    call_stream(c, backups_begin);
}

void backups_download(struct call *c)
{
    (void)CALL_STATE_NEW(c, download);
    c->state.deinit = backups_deinit;
    c->state.on_close = backups_on_close;
    call_to_raft(c, backups_run_download, true);
}

void backups_status(struct call *c)
{
    struct jsonw w;

    jsonw_init_obj(&w, &c->out);
    jsonw_key(&w, "items");
    schedule_write_status(c->api->cfg.consensus, &w);
    jsonw_obj_end(&w);
    call_answer(c, 200);
}

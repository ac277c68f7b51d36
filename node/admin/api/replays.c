/* A replay is one streamed response, so no node keeps any state about it:
 *
 *     Raft loop   checks the change and clones the state
 *     worker      sends progress, and cancels when the client leaves
 *     "replay"    does the work
 *     Raft loop   writes the report, with the names that the caller may see */
#include "node/admin/api/api_i.h"

#include "base/calendar/named_period.h"
#include "base/calendar/reporting_zone.h"
#include "base/clock.h"
#include "base/jsonw.h"
#include "base/threads/thread.h"
#include "node/admin/api/kept.h"
#include "node/replay/reader.h"
#include "node/telemetry/model/calendar.h"
#include "node/telemetry/query/cluster_query.h"
#include "raft/state/levels/fsm_transition.h"

#define REPLAYS_MAX         4
#define REPLAYS_TEAMS_MAX   3 /* Teams always leave room for an operator. */
#define REPLAYS_KEPT_MAX    2 /* Those that nobody has asked for leave room for the others. */
#define REPLAYS_REST_US     5000000
#define REPLAYS_PROGRESS_MS 500
#define REPLAYS_UNIX_US_MIN 1000000000000000ll /* In the year 2001. */

struct replay_job { /* In the call's arena. */
    struct call *call;
    struct fsm *present, *proposed;
    struct replay_cfg cfg;
    struct replay_reader reader;
    struct replay *replay;
    struct letter begun, done;
    struct timer progress;
    pthread_t thread;
    int status;
};

/* Raft loop. */
static unsigned replays_running;
/* After a kept change has taken too long for its client, the next ones are refused until then. A
 * script does not wait for slow records at each change. */
static uint64_t replays_rest_us;

/* --- worker --- */

static void replays_send(struct call *c, struct buf *line)
{
    buf_add_u8(line, '\n');
    (void)call_send_part(c, buf_slice(line));
}

static void replays_cancel(struct call *c)
{
    atomic_store(&CALL_STATE(c, replay_job)->reader.is_canceled, true);
}

static void replays_on_progress(struct timer *t)
{
    struct replay_job *j = CONTAINER_OF(t, struct replay_job, progress);
    const struct api_cfg *cfg = &j->call->api->cfg;
    const uint64_t done = atomic_load(&j->reader.done);
    struct jsonw w;
    struct buf line;

    if (j->call->exchange == NULL || cfg->is_draining(cfg->arg)) {
        replays_cancel(j->call);
        return;
    }
    buf_init(&line, 256);
    jsonw_init_obj(&w, &line);
    jsonw_kobj(&w, "progress");
    jsonw_ku64(&w, "done", done);
    jsonw_ku64(&w, "total", MAX(done, atomic_load(&j->reader.total)));
    jsonw_obj_end(&w);
    jsonw_obj_end(&w);
    replays_send(j->call, &line);
    buf_deinit(&line);
    timer_start(t, REPLAYS_PROGRESS_MS);
}

static void replays_on_begun(struct letter *l)
{
    struct replay_job *j = CONTAINER_OF(l, struct replay_job, begun);
    struct call *c = j->call;
    struct headers h;

    if (c->exchange != NULL) {
        call_begin_head(c, &h);
        headers_add_str(&h, "content-type", "application/x-ndjson");
        headers_add_str(&h, "cache-control", "no-store");
        headers_add_str(&h, "x-accel-buffering", "no");
        exchange_respond(c->exchange, 200, &h, -1);
    }
    timer_init(&j->progress, c->api->cfg.loop, replays_on_progress);
    replays_on_progress(&j->progress);
}

static void replays_on_written(struct letter *l)
{
    struct replay_job *j = CONTAINER_OF(l, struct replay_job, done);
    struct call *c = j->call;

    timer_stop(&j->progress);
    c->done = true;
    if (c->exchange == NULL) {
        call_free(c);
        return;
    }
    replays_send(c, &c->out);
    exchange_end(c->exchange, NULL);
}

/* --- Raft loop --- */

static bool replays_shows(void *call, enum kind kind, struct slice name)
{
    const struct call *c = call;
    bool shows = subtree_shows(c, kind, name);

    for (size_t i = 0; i < c->change.n_ops && !shows; i++) {
        shows = c->change.ops[i].kind == kind && slice_eq(c->change.ops[i].name, name);
    }
    return shows;
}

static void replays_on_done(struct letter *l)
{
    struct replay_job *j = CONTAINER_OF(l, struct replay_job, done);
    const bool is_canceled = j->status == Q_ECANCELED;
    struct jsonw w;

    replays_running--;
    if (j->cfg.sample != NULL && atomic_load(&j->reader.is_canceled)) {
        replays_rest_us = clock_mono_us(clock_system()) + REPLAYS_REST_US;
    }
    jsonw_init_obj(&w, &j->call->out);
    if (j->status == 0) {
        jsonw_key(&w, "report");
        replay_write(j->replay, replays_shows, j->call, &w);
    } else {
        jsonw_kobj(&w, "error");
        jsonw_kstr(&w, "code", is_canceled ? "draining" : "unavailable");
        jsonw_kstr(&w, "message",
                   is_canceled ? "This node is shutting down. Retry on another node."
                               : j->reader.err.text);
        jsonw_obj_end(&w);
    }
    jsonw_obj_end(&w);
    replay_free(j->replay);
    thread_join(j->thread);
    l->deliver = replays_on_written;
    mailbox_send(j->call->api->mailbox, l);
}

static void replays_work(void *arg)
{
    struct replay_job *j = arg;
    struct fsm_result tried = {.status = 0};
    struct arena arena;

    arena_init(&arena, NULL);
    if (j->proposed == NULL) { /* The live state may also have the changes of others by now. */
        const struct call_change *change = &j->call->change;
        const struct cmd cmd = {.type = CMD_RESOURCES,
                                .resources = {.ops = change->ops, .n = change->n_ops}};

        j->cfg.proposed = j->proposed = fsm_try(j->present, &cmd, &tried);
        j->reader.err = tried.err;
        if (j->reader.team.n == 0) { /* Busier teams would fill the sample. */
            j->reader.team =
                arena_slice(&arena, kept_team(j->present, j->proposed, change, &arena));
        }
    }
    fsm_transition_preview(j->proposed);
    j->replay = replay_new(&j->cfg);
    j->status = tried.status != 0 ? tried.status : replay_run(j->replay, &j->reader.err);
    arena_deinit(&arena);
    fsm_free(j->present);
    fsm_free(j->proposed);
    thread_release_memory();
    mailbox_send(j->call->api->cfg.raft_mailbox, &j->done);
}

/* Responds to a dry run that has passed. */
static void replays_start(struct call *c)
{
    struct replay_job *j = CALL_STATE(c, replay_job);

    j->cfg.present = j->present = c->change.before;
    j->cfg.proposed = j->proposed = c->change.after;
    j->cfg.ops = c->change.ops;
    j->cfg.n_ops = c->change.n_ops;
    if (replays_running < (c->within.n > 0 ? REPLAYS_TEAMS_MAX : REPLAYS_MAX) &&
        thread_start(&j->thread, "replay", replays_work, j) == 0) {
        replays_running++;
        mailbox_send(c->api->mailbox, &j->begun);
        return;
    }
    fsm_free(j->present);
    fsm_free(j->proposed);
    call_error(c, 503, "overloaded", "Too many replays are running on this node. Retry shortly.");
}

static void replays_start_kept(struct call *c)
{
    if (replays_running >= REPLAYS_KEPT_MAX || clock_mono_us(clock_system()) < replays_rest_us) {
        call_error(c, 503, "overloaded", "This node is busy, or its records are slow.");
        return;
    }
    c->change.before = c->change.kept;
    c->change.kept = NULL;
    replays_start(c);
}

/* --- the request --- */

/* A number without a unit is Unix milliseconds, so "7" would replay everything since 1970. */
static bool replays_read_time(const struct calendar *now, struct slice text, uint64_t *ret_us)
{
    i128 us;

    return (amount_parse(text, 3, &us) != 0 || us >= REPLAYS_UNIX_US_MIN) &&
           calendar_read_time(now, text, ret_us);
}

static bool replays_read_period(struct call *c, struct replay_cfg *ret)
{
    struct calendar now = {.now_us = ((uint64_t)clock_cluster_ms(clock_system()) + 1) * 1000};
    struct slice since = call_param(c, "since"), until = call_param(c, "until");

    if (reporting_zone_default(&c->arena).n > 0) { /* A time may lack its offset. */
        now.zone = reporting_zone_load(&c->arena);
    }
    (void)reporting_zone_resolve(&since, &until, &c->arena); /* An empty one is refused below. */
    if (!replays_read_time(&now, since.n > 0 ? since : SLICE("7d"), &ret->since_us) ||
        !replays_read_time(&now, until.n > 0 ? until : SLICE("now"), &ret->until_us)) {
        call_refuse(c, 400, "invalid_request",
                    "`since` and `until` are each an age such as 7d, a date, a time such as "
                    "2026-03-01T12:00:00Z, or " NAMED_PERIOD_EXAMPLES ".");
        return false;
    }
    ret->is_until_now = ret->until_us >= now.now_us;
    ret->until_us = ret->is_until_now ? now.now_us : ret->until_us;
    if (ret->since_us >= ret->until_us) {
        call_refuse(c, 400, "invalid_request", "`since` must be in the past, and before `until`.");
        return false;
    }
    return true;
}

static void replays_post_kept(struct call *c, struct replay_job *j)
{
    if (yyjson_arr_size(yyjson_obj_get(c->input.body, "resources")) > 0 ||
        yyjson_arr_size(yyjson_obj_get(c->input.body, "delete")) > 0) {
        call_refuse(c, 400, "invalid_request", "With `change`, the body must list no resources.");
    } else if (!kept_take(c, call_param(c, "change"))) {
        call_refuse(c, 404, "not_found", "This node has not kept that change.");
    } else {
        j->cfg.sample = replay_reader_sample;
        call_to_raft(c, replays_start_kept, false);
    }
}

void replays_post(struct call *c)
{
    struct replay_job *j = CALL_STATE_NEW(c, replay_job);

    *j = (struct replay_job){
        .call = c,
        .cfg = {.team = c->within, .read = replay_reader_read, .arg = &j->reader},
        .reader = {.by = c->api->cfg.finder, .reply = c->api->mailbox, .team = c->within},
        .begun.deliver = replays_on_begun,
        .done.deliver = replays_on_done};
    if (c->api->cfg.finder->records == NULL) {
        call_refuse(c, 400, "invalid_request",
                    "Records are disabled on this node: records.size is 0.");
    } else if (replays_read_period(c, &j->cfg)) {
        c->state.on_close = replays_cancel;
        if (call_param(c, "change").n > 0) {
            replays_post_kept(c, j);
            return;
        }
        c->change.on_previewed = replays_start;
        c->input.dry_run = true;
        resources_apply(c);
    }
}

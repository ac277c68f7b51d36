/* The cluster's time, and the command that sets it (raft/state/fsm_time.h). */
#include "base/check.h"
#include "node/admin/api/api_i.h"

static void cluster_time_write_at(struct jsonw *w, const char *key, int64_t ms)
{
    char text[CIVIL_TEXT_BYTES];

    civil_text(ms, text);
    jsonw_kstr(w, key, text);
}

void cluster_time_write(struct consensus *k, struct jsonw *w)
{
    const struct consensus_time t = consensus_time(k);

    jsonw_key(w, "time");
    jsonw_obj(w);
    cluster_time_write_at(w, "now", t.now_ms);
    jsonw_ki64(w, "skew_seconds", t.skew_ms / 1000);
    if (t.has_majority) {
        jsonw_ki64(w, "majority_skew_seconds", t.majority_skew_ms / 1000);
    }
    jsonw_obj_end(w);
}

static void cluster_time_on_set(struct submit *s)
{
    struct call *c = CONTAINER_OF(s, struct call, submit);
    struct jsonw w;

    if (s->result.status != 0) {
        call_result(c, &s->result);
        return;
    }
    jsonw_init(&w, &c->out);
    jsonw_obj(&w);
    cluster_time_write_at(&w, "before", (int64_t)s->result.revision);
    cluster_time_write_at(&w, "after", fsm_now_ms(consensus_fsm(c->api->cfg.consensus)));
    jsonw_obj_end(&w);
    call_answer(c, 200);
}

static void cluster_time_run_set(struct call *c)
{
    const uint32_t level = fsm_level(consensus_fsm(c->api->cfg.consensus));
    struct cmd cmd = {.type = CMD_SET_TIME};

    if (level >= CMD_LEVEL_SET_TIME) {
        ASSERT(call_submit(c, &cmd, cluster_time_on_set) == 0);
    } else if (!call_awaits_level(c, cluster_time_run_set)) {
        call_error(c, 409, "conflict",
                   "Setting the time needs feature level %d, and the cluster is at %u. Upgrade "
                   "every node and run `quoratectl cluster finalize`.",
                   CMD_LEVEL_SET_TIME, level);
    }
}

/* A caller who names a time must not believe that it was used. */
void cluster_time_set(struct call *c)
{
    yyjson_doc *doc = NULL;
    const bool is_empty = c->body.n == 0 || (json_parse(buf_slice(&c->body), &doc, NULL) == 0 &&
                                             yyjson_is_obj(yyjson_doc_get_root(doc)) &&
                                             yyjson_obj_size(yyjson_doc_get_root(doc)) == 0);

    yyjson_doc_free(doc);
    if (is_empty) {
        call_to_raft(c, cluster_time_run_set, true);
    } else {
        call_error(c, 400, "invalid_request",
                   "The time is taken from the servers' clocks. Send an empty object.");
    }
}

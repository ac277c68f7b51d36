/* GET keys/NAME/status helps to diagnose missing traces: it reports when the key's last batch
 * arrived, and the last problem with a batch. Both come from the records, so any node can report
 * them, even after a restart. */
#include "base/check.h"
#include "node/admin/api/api_i.h"
#include "node/telemetry/query/paged_query.h"

#define BATCHES_KINDS (ROW_SCORE - ROW_SPAN + 1) /* The row kinds that SDKs send. */

struct batches;
struct batches_look {
    struct paged_query look;
    struct batches *of;
};

struct batches { /* In the call's arena. */
    struct call *call;
    struct batches_look kinds[BATCHES_KINDS], problem;
    const char *refused;
    size_t left;
};

static void batches_time(struct jsonw *w, const char *key, uint64_t at_us)
{
    if (at_us > 0) {
        row_json_time(w, key, at_us);
    } else {
        jsonw_key(w, key);
        jsonw_null(w);
    }
}

static void batches_found(struct paged_query *l)
{
    struct batches *b = CONTAINER_OF(l, struct batches_look, look)->of;
    struct paged_query *problem = &b->problem.look;
    uint64_t last_us = 0;
    struct jsonw w;

    if (--b->left > 0) {
        return;
    }
    for (size_t i = 0; i < BATCHES_KINDS; i++) {
        l = &b->kinds[i].look;
        last_us = l->n > 0 && l->rows[0].seen_us > last_us ? l->rows[0].seen_us : last_us;
        paged_query_end(l);
    }
    jsonw_init_obj(&w, &b->call->out);
    jsonw_kslice(&w, "key", b->call->wanted);
    batches_time(&w, "last_batch_at", last_us);
    batches_time(&w, "last_problem_at", problem->n > 0 ? problem->rows[0].seen_us : 0);
    jsonw_kslice(&w, "last_problem", problem->n > 0 ? problem->rows[0].why : SLICE(""));
    if (b->refused != NULL) {
        jsonw_kstr(&w, "refused", b->refused);
    }
    jsonw_obj_end(&w);
    paged_query_end(problem);
    call_reply(b->call, 200);
}

static void batches_search(struct batches *b, struct batches_look *l, const char *kind)
{
    struct call *c = b->call;
    /* Another team's key may have had the same name earlier. */
    const char *team = c->within.n > 0 ? "&team=" : "";

    l->of = b;
    paged_query_begin(
        &l->look, c->api->cfg.finder,
        slice_str(arena_printf(&c->arena, "key=%.*s&kind=%s%s%.*s", SLICE_FMT(c->wanted), kind,
                               team, SLICE_FMT(c->within))),
        1, &c->client_left, c->api->mailbox, batches_found);
}

/* Returns why the key is rejected, or NULL. A rejected key leaves no record of the reason. */
static const char *batches_refused(const struct spec_key *k, const struct spec_team *team)
{
    bool expired = k->expires_ms != 0 && clock_expiry_ms(clock_system()) >= k->expires_ms;

    return k->revoked      ? "the key has been revoked"
           : k->disabled   ? "the key is disabled"
           : expired       ? "the key has expired"
           : team->blocked ? "the key's team is blocked"
                           : NULL;
}

void batches_status(struct call *c)
{
    struct batches *b = arena_zalloc(&c->arena, sizeof *b);
    struct spec key, team = {.team.blocked = false};

    if (!datasets_spec(c, KIND_KEY, c->wanted, &key) ||
        (key.key.team.n > 0 && !datasets_spec(c, KIND_TEAM, key.key.team, &team))) {
        return;
    }
    b->call = c;
    b->refused = batches_refused(&key.key, &team.team);
    b->left = BATCHES_KINDS + 1;
    for (size_t i = 0; i < BATCHES_KINDS; i++) {
        batches_search(b, &b->kinds[i], row_kind_text(ROW_SPAN + i));
    }
    batches_search(b, &b->problem, "event&name=spans+refused");
}

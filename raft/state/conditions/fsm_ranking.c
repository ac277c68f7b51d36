#include "raft/state/conditions/fsm_ranking.h"

#include "base/jsonw.h"
#include "raft/state/conditions/fsm_condition.h"
#include "raft/state/ledger.h"

struct slice fsm_ranking(const struct fsm *f, struct slice route)
{
    struct condition c;

    return fsm_condition(f, KIND_ROUTE, route, SLICE(""), &c) ? c.details : SLICE("");
}

static struct slice ranking_member(struct fsm *f, struct slice details, const char *name)
{
    yyjson_doc *doc = NULL;
    struct slice text;

    (void)json_parse_raw_numbers(details, &doc, NULL);
    text = arena_slice(&f->arena, json_slice(yyjson_obj_get(yyjson_doc_get_root(doc), name)));
    yyjson_doc_free(doc);
    return text;
}

void fsm_ranking_apply(struct fsm *f, const struct cmd_condition *c, struct fsm_result *ret)
{
    const struct slice previous = ranking_member(f, fsm_ranking(f, c->name), "preferred");
    struct cmd_condition step = {
        .kind = KIND_ROUTE, .name = c->name, .revision = c->revision, .key = SLICE("")};
    struct jsonw_object o;
    struct slice target;
    struct jsonw *w;

    /* Both steps do nothing if the route has changed since the report was made. */
    fsm_condition_apply(f, &step, ret);
    step.active = c->active;
    step.details = c->details;
    fsm_condition_apply(f, &step, ret);
    target = ranking_member(f, fsm_ranking(f, c->name), "preferred");
    if (previous.n == 0 || target.n == 0 || slice_eq(previous, target)) {
        return;
    }
    w = jsonw_begin(&o);
    jsonw_kslice(w, "target", target);
    jsonw_kslice(w, "previous", previous);
    jsonw_kslice(w, "reason", ranking_member(f, c->details, "reason"));
    ledger_event_condition(f, EVENT_TARGET_CHANGED, c->name, jsonw_finish(&o, &f->arena));
}

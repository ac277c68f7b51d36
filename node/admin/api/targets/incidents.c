/* GET incidents: the providers' outages, newest first. */
#include <stdlib.h>

#include "base/mem.h"
#include "node/admin/api/api_i.h"
#include "node/admin/webhooks/condition.h"
#include "node/admin/webhooks/incident_event.h"
#include "raft/state/incidents/incident.h"

static const char *incidents_state(const struct incident *i)
{
    if (i->reason != INCIDENT_OPEN) {
        return "closed";
    }
    return incident_until_ms(i) != 0 ? "recovering" : "open";
}

static void incidents_write(struct call *c, const struct incident *i, struct jsonw *w)
{
    struct jsonw_object o;
    struct jsonw *members = jsonw_begin(&o);
    yyjson_doc *doc = NULL;
    struct slice text;
    struct buf summary;

    jsonw_kslice(members, "provider", i->provider);
    jsonw_kstr(members, "state", incidents_state(i));
    incident_write(i, members);
    text = jsonw_finish(&o, &c->arena);
    (void)json_parse_raw_numbers(text, &doc, NULL);
    buf_init(&summary, CMD_CONDITION_DETAILS_BYTES_MAX);
    incident_event_text(yyjson_doc_get_root(doc), &summary);
    jsonw_obj(w);
    condition_write_details(text, w);
    jsonw_kslice(w, "summary", buf_slice(&summary));
    jsonw_obj_end(w);
    buf_deinit(&summary);
    yyjson_doc_free(doc);
}

static int incidents_newest_first(const void *a, const void *b)
{
    const struct incident *x = a, *y = b;

    return (x->id < y->id) - (x->id > y->id);
}

void incidents_list(struct call *c)
{
    const struct fsm *f = consensus_fsm(c->api->cfg.consensus);
    const bool all = slice_eq(call_param(c, "all"), SLICE("true"));
    const struct slice provider = call_param(c, "provider");
    const size_t most = INCIDENTS_OPEN_MAX + INCIDENTS_CLOSED_MAX;
    struct incident *list = mem_alloc(most * sizeof *list);
    struct jsonw w;
    size_t n = 0;

    for (struct incident i = {0}; n < most && incident_next_open(f, &i);) {
        list[n++] = i;
    }
    for (struct incident i = {0}; all && n < most && incident_next_closed(f, &i);) {
        list[n++] = i;
    }
    qsort(list, n, sizeof *list, incidents_newest_first);
    jsonw_init_obj(&w, &c->out);
    jsonw_karr(&w, "items");
    for (size_t i = 0; i < n; i++) {
        if (provider.n == 0 || slice_eq(list[i].provider, provider)) {
            incidents_write(c, &list[i], &w);
        }
    }
    jsonw_arr_end(&w);
    jsonw_obj_end(&w);
    mem_free(list);
    call_answer(c, 200);
}

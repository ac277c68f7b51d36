/* GET incidents: the providers' outages, newest first. */
#include "node/admin/api/targets/incidents.h"

#include <stdlib.h>

#include "base/mem.h"
#include "node/admin/webhooks/condition.h"
#include "node/admin/webhooks/incident_event.h"
#include "node/gov/health/health.h"

/* The success that ends a symptom comes just before its end. The cluster's sums include it for as
 * long as their window lasts. */
static bool incidents_has_served(const struct call *c, struct slice provider,
                                 const struct incident_symptom *s)
{
    struct clock *clock = loop_clock(c->api->cfg.loop);
    const int64_t began_ms = clock_cluster_ms(clock) - (int64_t)(clock_mono_us(clock) / 1000);
    const int64_t from_ms = MAX(s->since_ms, s->until_ms - HEALTH_WINDOW_S * 1000);
    const bool is_any_model = s->model.n == 0 || slice_eq(s->model, SLICE("*"));
    const struct health_record *r;

    for (size_t i = 0; (r = health_next(gov_health_of(c->api->cfg.gov), &i)) != NULL;) {
        const struct slice cell = slice_of(r->name, r->name_n);
        const int64_t own_ms = (int64_t)(atomic_load(&r->served_us) / 1000);
        const int64_t all_ms = (int64_t)(atomic_load(&r->all_good_us) / 1000);

        if (slice_eq(breaker_provider(cell), provider) &&
            (is_any_model || slice_eq(breaker_model(cell), s->model)) &&
            ((own_ms > 0 && began_ms + own_ms > from_ms) ||
             (all_ms > 0 && began_ms + all_ms > from_ms + HEALTH_WINDOW_S * 1000))) {
            return true;
        }
    }
    return false;
}

/* A health check goes on without traffic, so its symptom ends only by a success. */
bool incidents_is_recovering(const struct call *c, const struct incident *i)
{
    for (size_t n = 0; n < i->n_symptoms && incident_until_ms(i) != 0; n++) {
        if ((i->symptoms[n].causes & 1u << INCIDENT_CHECK) != 0 ||
            incidents_has_served(c, i->provider, &i->symptoms[n])) {
            return true;
        }
    }
    return false;
}

static const char *incidents_state(const struct call *c, const struct incident *i)
{
    if (i->reason != INCIDENT_OPEN) {
        return "closed";
    }
    return incidents_is_recovering(c, i) ? "recovering" : "open";
}

static void incidents_write(struct call *c, const struct incident *i, struct jsonw *w)
{
    struct jsonw_object o;
    struct jsonw *members = jsonw_begin(&o);
    yyjson_doc *doc = NULL;
    struct slice text;
    struct buf summary;

    jsonw_kslice(members, "provider", i->provider);
    jsonw_kstr(members, "state", incidents_state(c, i));
    incident_write(i, members);
    text = jsonw_finish(&o, &c->arena);
    (void)json_parse_raw_numbers(text, &doc, NULL);
    buf_init(&summary, CMD_CONDITION_DETAILS_BYTES_MAX);
    incident_event_text(yyjson_doc_get_root(doc), &summary);
    jsonw_obj(w);
    condition_write_details(text, w);
    jsonw_kslice(w, "summary", buf_slice(&summary));
    buf_clear(&summary);
    incident_event_describe(yyjson_doc_get_root(doc), &summary);
    jsonw_kslice(w, "description", buf_slice(&summary));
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

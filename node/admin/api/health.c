/* How every provider and model answers, by what all nodes told of the last ten seconds. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "base/metrics.h"
#include "node/admin/api/api_i.h"
#include "node/admin/api/status/status.h"
#include "node/admin/describe/budget_metrics.h"
#include "node/gov/health/share.h"
#include "node/gov/share_report.h"
#include "node/gov/view/models/view_profile.h"
#include "node/telemetry/store/request_metrics.h"

#define HEALTH_ROWS_MAX 33 /* A target and its credentials. */

static const char *health_state(const struct breaker *b)
{
    static const char *const names[] = {
        [BREAKER_OPEN] = "open", [BREAKER_PROBING] = "probing", [BREAKER_RAMP] = "recovering"};

    return names[b->stage];
}

static bool health_has_breaker(const struct fsm *f, struct slice cell, struct slice region)
{
    char key[BREAKER_KEY_BYTES];

    return breaker_get(f, breaker_key(key, cell, region)) != NULL;
}

/* Without a leader, only this node's attempts are known. */
static uint32_t health_waiting(const struct health_record *r, uint64_t now_us)
{
    const uint32_t own = atomic_load(&r->waiting), all = atomic_load(&r->all_waiting);

    return all > own && now_us < atomic_load(&r->all_us) + HEALTH_CHECK_US ? all : own;
}

/* For tables: the names of the regions that keep away. */
static void health_where(struct jsonw *w, const struct fsm *f, struct slice cell)
{
    struct buf names;

    buf_init(&names, NAME_BYTES_MAX);
    for (const struct breaker *b = NULL; (b = breaker_of(f, cell, b)) != NULL;) {
        if (names.n > 0 && b->region.n > 0) {
            buf_add_str(&names, ", ");
        }
        buf_add_slice(&names, b->region);
    }
    jsonw_kslice(w, "regions", buf_slice(&names));
    buf_deinit(&names);
}

static void health_regions(struct jsonw *w, const struct fsm *f, struct slice cell)
{
    jsonw_karr(w, "open_in");
    for (const struct breaker *b = NULL; (b = breaker_of(f, cell, b)) != NULL;) {
        int64_t left_ms = b->until_ms - fsm_now_ms(f);
        jsonw_obj(w);
        jsonw_kslice(w, "region", b->region);
        jsonw_kstr(w, "state", health_state(b));
        jsonw_ku64(w, "trips", b->trips);
        jsonw_kslice(w, "probed_by", breaker_owner(f, b));
        jsonw_ki64(w, "next_ms", left_ms > 0 ? left_ms : 0);
        jsonw_obj_end(w);
    }
    jsonw_arr_end(w);
}

static void health_incident(struct jsonw *w, const struct fsm *f, struct slice cell)
{
    char digits[SLICE_U64_BYTES];
    struct incident i;

    if (incident_of_target(f, breaker_provider(cell), breaker_model(cell), &i)) {
        jsonw_kslice(w, "incident", slice_u64(i.id, digits));
    }
}

/* "50% 500, 42 s": what is rehearsed; "" nothing. Read again when the provider is another one. */
struct health_drill {
    char provider[NAME_BYTES_MAX + 1], text[64];
};

static const char *health_drill(struct call *c, struct slice cell, struct health_drill *d)
{
    static const char words[] = SPEC_FAULT_WORDS;
    const struct fsm *f = consensus_fsm(c->api->cfg.consensus);
    struct slice provider = slice_of(cell.p, slice_find(cell, '/')), rest = SLICE(words), word;
    struct errmsg err;
    struct resource r;
    struct spec s;
    int64_t left_ms;

    if (slice_eq(provider, slice_str(d->provider))) {
        return d->text;
    }
    d->text[0] = 0;
    if (!slice_copy_str(provider, d->provider, sizeof d->provider) ||
        !fsm_get(f, KIND_PROVIDER, provider, &r) ||
        spec_parse(KIND_PROVIDER, provider, r.spec, &c->arena, &s, &err) != 0) {
        return d->text;
    }
    left_ms = s.provider.drill.until_ms - fsm_now_ms(f);
    if (left_ms > 0) {
        for (int i = 0; i <= s.provider.drill.fault; i++) {
            word = scan_word(&rest);
        }
        (void)snprintf(d->text, sizeof d->text, "%lld%% %.*s, %lld s",
                       (long long)s.provider.drill.percent, SLICE_FMT(word),
                       (long long)((left_ms + 999) / 1000));
    }
    return d->text;
}

static bool health_is_retired(const struct call *c, struct slice cell)
{
    const struct view *v = gov_newest(c->api->cfg.gov);
    const struct slice name = breaker_provider(cell);
    const struct view_provider *p = v != NULL ? view_provider_find(v, name) : NULL;

    return p != NULL && name.n < cell.n &&
           view_model_is_retired(v, p, slice_of(cell.p + name.n + 1, cell.n - name.n - 1),
                                 fsm_now_ms(consensus_fsm(c->api->cfg.consensus)));
}

struct health_item {
    struct health_record *record;
    struct slice name;
    struct health_row row;
};

static int health_by_name(const void *a, const void *b)
{
    return slice_cmp(((const struct health_item *)a)->name, ((const struct health_item *)b)->name);
}

/* A provider's own record is shown for its active checks. Its accounts have status/providers. */
static bool health_is_shown(const struct fsm *f, const struct health_record *r)
{
    const struct slice cell = slice_of(r->name, r->name_n);

    return fsm_get(f, KIND_PROVIDER, breaker_provider(cell), NULL) &&
           (breaker_provider(cell).n < cell.n || atomic_load(&r->check.offer_us) != 0 ||
            breaker_of(f, cell, NULL) != NULL);
}

/* Gives how many; *@ret is the caller's to free. */
static size_t health_sorted(struct call *c, uint64_t now_us, struct health_item **ret)
{
    const struct fsm *f = consensus_fsm(c->api->cfg.consensus);
    const struct member *me = fsm_member(f, slice_str(c->api->cfg.node_name));
    struct health_item *list = mem_alloc(HEALTH_SLOTS * sizeof *list);
    struct health_row rows[HEALTH_ROWS_MAX];
    struct health_record *r;
    size_t n = 0;

    for (size_t i = 0; (r = health_next(gov_health_of(c->api->cfg.gov), &i)) != NULL;) {
        const struct slice cell = slice_of(r->name, r->name_n);
        const size_t n_rows =
            health_is_shown(f, r)
                ? health_rows(r, me != NULL && health_has_breaker(f, cell, me->region), now_us,
                              rows, breaker_provider(cell).n < cell.n ? HEALTH_ROWS_MAX : 1)
                : 0;

        for (size_t at = 0; at < n_rows && n < HEALTH_SLOTS; at++) {
            list[n++] = (struct health_item){
                r,
                at == 0 ? cell
                        : slice_str(arena_printf(&c->arena, "%.*s#key-%s", SLICE_FMT(cell),
                                                 rows[at].account)),
                rows[at]};
        }
    }
    qsort(list, n, sizeof *list, health_by_name);
    *ret = list;
    return n;
}

/* A model that is out comes before one that is on its way back, paused, or out only here. */
static int health_urgency(const char *word)
{
    return (strcmp(word, "ok") != 0) +
           field_is_word("open probing silent degraded down", slice_str(word));
}

void health_find_providers(struct status_report *r)
{
    struct call *c = r->budgets.call;
    struct health_item *list;
    const size_t n = health_sorted(c, clock_mono_us(loop_clock(c->api->cfg.loop)), &list);

    for (const struct health_item *it = list; it < list + n; it++) {
        const struct status *worst = strmap_get(&r->known, breaker_provider(it->name));
        struct status s = {it->row.word, NULL};

        if (worst != NULL && health_urgency(s.state) <= health_urgency(worst->state)) {
            continue;
        }
        if (health_urgency(s.state) > 0) {
            s.reason = arena_printf(&c->arena, "%.*s is not healthy", SLICE_FMT(it->name));
        }
        (void)strmap_put(&r->known, breaker_provider(it->name), arena_dup(&c->arena, &s, sizeof s));
    }
    mem_free(list);
}

void health_status(struct call *c)
{
    const struct fsm *f = consensus_fsm(c->api->cfg.consensus);
    uint64_t now_us = clock_mono_us(loop_clock(c->api->cfg.loop));
    struct health_drill drill = {"", ""};
    struct health_item *list;
    struct page page;
    struct jsonw w;
    size_t n;

    if (!page_begin(c, NAME_BYTES_MAX, &page)) {
        return;
    }
    n = health_sorted(c, now_us, &list);
    jsonw_init_obj(&w, &c->out);
    jsonw_karr(&w, "items");
    for (size_t i = 0; i < n; i++) {
        const struct health_record *r = list[i].record;
        const struct slice name = list[i].name, cell = slice_of(r->name, r->name_n);
        const bool is_target = name.n == cell.n;
        if (slice_cmp(name, page.after) <= 0 || name.n > NAME_BYTES_MAX) {
            continue;
        }
        if (!page_take(&page, name)) {
            break;
        }
        uint64_t cool_us = atomic_load(&r->cool_until_us);
        struct health_sums sums = is_target ? health_sums(r, now_us) : (struct health_sums){0};
        jsonw_obj(&w);
        jsonw_kslice(&w, "name", name);
        jsonw_kstr(&w, "state", list[i].row.word);
        jsonw_kbool(&w, "retired", health_is_retired(c, cell));
        jsonw_ku64(&w, "good", sums.good);
        jsonw_ku64(&w, "bad", sums.bad);
        jsonw_ku64(&w, "waiting", is_target ? health_waiting(r, now_us) : 0);
        jsonw_ku64(&w, "pause_ms", cool_us > now_us ? (cool_us - now_us) / 1000 : 0);
        jsonw_kbool(&w, "failing_here", list[i].row.has_errors);
        jsonw_kbool(&w, "checked_here", atomic_load(&r->check.ours_us) > now_us);
        jsonw_ku64(&w, "first_ms", atomic_load(&r->first_us) / 1000);
        jsonw_kstr(&w, "drill", health_drill(c, name, &drill));
        health_incident(&w, f, cell);
        health_where(&w, f, name);
        health_regions(&w, f, name);
        jsonw_obj_end(&w);
    }
    jsonw_arr_end(&w);
    page_end(&page, &w);
    jsonw_obj_end(&w);
    mem_free(list);
    call_answer(c, 200);
}

static void health_run_metrics(struct call *c)
{
    struct share_report shares;

    budget_metrics_scrape(consensus_fsm(c->api->cfg.consensus), &c->out);
    cluster_print_metrics(c);
    share_report_local(c->api->cfg.gov, &c->arena, &shares);
    share_report_print(&shares, &c->out);
    c->content_type = "text/plain; version=0.0.4";
    call_answer(c, 200);
}

/* All metrics, including those whose labels name teams, models and budgets. */
void health_metrics(struct call *c)
{
    metrics_print(&c->out);
    request_metrics_print(c->api->cfg.tally, &c->out);
    call_to_raft(c, health_run_metrics, false);
}

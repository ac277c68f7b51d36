/* Scores live traffic. Each sample takes these steps, and skips those that it does not need:
 *
 *   records thread: sample -> worker: delay -> wait for a turn -> look up -> judge -> store
 *
 * A trace is delayed until its spans have arrived, and then looked up. So is a span that arrives as
 * an update, because its input is in an earlier row. The id of the score follows from the evaluator
 * and its target, so a batch that is sent twice leaves one score.
 *
 * A trace that continues a caller's has no root. Its top span looks like a child whose parent is
 * still running, so any child is sampled tentatively, and the lookup decides. */
#include "base/capacity/memory_budget.h"
#include "base/check.h"
#include "base/crypto.h"
#include "base/jsonw.h"
#include "base/mem.h"
#include "base/metrics.h"
#include "node/telemetry/authored/authored.h"
#include "node/telemetry/evals/eval_i.h"
#include "node/telemetry/model/keyset.h"
#include "node/telemetry/query/cluster_query.h"
#include "node/telemetry/query/trace_query.h"
#include "node/telemetry/recent/record.h"
#include "node/telemetry/store/owner_list.h"

#define LIVE_SCORING_MAX     256
#define LIVE_BYTES_MAX       memory_scaled(64u << 20) /* Of all samples that have no score yet. */
#define LIVE_OVERHEAD_BYTES  (8u << 10)
#define LIVE_UPDATE_DELAY_MS 2000
#define LIVE_ROOT_DELAYS     6 /* For so many delays, a tentative sample waits for a root. */

struct live { /* One request, span or trace being scored by one evaluator. */
    struct letter letter;
    struct list link;
    struct timer timer;
    struct arena arena;
    struct eval_judge judge;
    struct row row;
    struct slice id, key; /* Of the score, and in `sampled`. */
    size_t bytes;
    bool looks_up, is_tentative;
    struct keyset spans; /* Those that it stands for. It grows under the lock, until it is due. */
    struct trace_query query;
    struct eval_call call;
};

/* --- what is scored --- */

static bool live_glob(struct slice pattern, struct slice text)
{
    return pattern.n == 0 || slice_glob(pattern, text);
}

/* The spans of other programs' evaluators are scored only on request. */
static bool live_selects(const struct spec_evaluator *spec, const struct row *r)
{
    return !slice_eq(r->code, SLICE("error")) && live_glob(spec->span_name, r->name) &&
           live_glob(spec->project, r->project.n > 0 ? r->project : SLICE("default")) &&
           live_glob(spec->environment, r->environment) && live_glob(spec->asked, r->model) &&
           (spec->span_kind.n > 0 ? slice_ieq(spec->span_kind, slice_str(row_kind_text(r->kind)))
                                  : r->kind != ROW_EVALUATOR);
}

static bool live_is_span(const struct row *r)
{
    return r->kind != ROW_REQUEST && r->kind != ROW_EVENT && r->kind < ROW_TRACE;
}

static bool live_is_update(const struct row *r)
{
    return r->name.n == 0 || (r->input.n == 0 && r->end_us > 0);
}

static bool live_is_root(const struct row *r)
{
    return r->kind == ROW_TRACE || r->parent.n == 0 || (r->flags & ROW_APP_ROOT) != 0;
}

static bool live_is_tentative(const struct spec_evaluator *spec, const struct row *r)
{
    return spec->target == SPEC_EVALUATOR_TRACES && !live_is_root(r);
}

/* Only complete, successful client requests are scored. Embeddings have no output tokens. */
static bool live_wants(const struct spec_evaluator *spec, const struct row *r)
{
    switch (spec->target) {
    case SPEC_EVALUATOR_REQUESTS:
        return r->kind == ROW_REQUEST && r->output.n > 0 && r->output_tokens > 0 &&
               !slice_eq(r->name, SLICE(RECORD_INTERNAL)) && r->status == 200 && r->code.n == 0 &&
               (r->flags & ROW_CLIENT_LEFT) == 0 && live_glob(spec->asked, r->model_asked);
    case SPEC_EVALUATOR_SPANS:
        return live_is_span(r) && r->output.n > 0 && (live_is_update(r) || live_selects(spec, r));
    case SPEC_EVALUATOR_TRACES:
        return r->trace.n > 0 && live_selects(spec, r) &&
               (r->kind == ROW_TRACE || (live_is_span(r) && r->name.n > 0));
    }
    return false;
}

/* --- the worker --- */

static void live_advance(struct eval *e);

static void live_free(struct live *s)
{
    struct eval *e = s->call.eval;

    (void)pthread_mutex_lock(&e->lock);
    e->sampled_bytes -= s->bytes;
    (void)pthread_mutex_unlock(&e->lock);
    keyset_clear(&s->spans);
    arena_deinit(&s->arena);
    mem_free(s);
}

static void live_finish(struct live *s)
{
    struct eval *e = s->call.eval;

    live_free(s);
    e->n_scoring--;
    live_advance(e);
}

/* An erasure covers only what has arrived, so a sample that it overtakes must leave nothing. */
static bool live_is_erased(const struct live *s)
{
    return erasures_cover(authored_erasures(s->call.eval->cfg.finder->authored),
                          &(struct row){.seen_us = s->row.seen_us, .owners = s->call.owners});
}

static void live_store(struct live *s, struct row score)
{
    if (live_is_erased(s)) {
        live_finish(s);
        return;
    }
    score.kind = ROW_SCORE;
    score.id = s->id;
    score.name = s->judge.name;
    score.team = s->row.team;
    score.user = s->row.user; /* So that it is erased with the user. */
    score.trace = s->row.trace.n > 0 ? s->row.trace : s->row.id;
    if (s->judge.spec.target != SPEC_EVALUATOR_TRACES) {
        score.parent = s->row.id;
    }
    if (s->judge.spec.target != SPEC_EVALUATOR_REQUESTS) {
        score.project = s->row.project;
        score.environment = s->row.environment;
    }
    if (score.code.n > 0) {
        score.kind = ROW_EVENT;
        score.id = slice_str(arena_join(&s->arena, SLICE("failed-"), s->id));
        score.name = SLICE("evaluator failed");
        score.meta = jsonw_single(&s->arena, "evaluator", s->judge.name);
        score.why = slice_str(
            arena_printf(&s->arena, "%.*s: %.*s", SLICE_FMT(s->judge.name), SLICE_FMT(score.why)));
    }
    metric_inc(score.code.n > 0 ? METRIC_evaluations_failed_total : METRIC_evaluations_total);
    eval_record(s->call.eval, &score);
    live_finish(s);
}

static void live_on_judged(struct eval_call *q)
{
    struct row score = {.ran = q->result.ran};

    eval_call_score(q, &score);
    live_store(CONTAINER_OF(q, struct live, call), score);
}

static void live_list_keys(struct live *s, const struct item *item, struct sample *sample)
{
    struct slice *keys = arena_alloc(&s->arena, (item->n_listed + 2) * sizeof *keys);
    struct strmap listed;

    sample->keys = keys;
    keys[sample->n_keys++] = s->row.key;
    strmap_init(&listed);
    for (size_t i = 0; i <= item->n_listed; i++) {
        const struct slice key = i < item->n_listed ? item->spans[i].key : item->row.key;

        if (key.n > 0 && strmap_put(&listed, key, s) == NULL) {
            keys[sample->n_keys++] = key;
        }
    }
    strmap_deinit(&listed);
}

/* A trace without an input or output of its own has those of its first and last model call. */
static struct sample live_sample_of(struct live *s, const struct item *item)
{
    const struct row *first = &item->row, *last = &item->row;
    struct sample sample = {.n_keys = 0};

    live_list_keys(s, item, &sample);
    for (size_t i = 0; i < item->n_listed; i++) {
        const struct row *r = &item->spans[i];

        if ((r->kind == ROW_GENERATION || r->kind == ROW_REQUEST) && r->output.n > 0) {
            first = first->input.n > 0 ? first : r;
            last = item->row.output.n > 0 ? last : r;
        }
    }
    sample.input = first->input;
    sample.input_meta = first->meta;
    sample.output = last->output;
    sample.output_meta = last->meta;
    sample.context = sample_context(&s->arena, item->spans, item->n_listed);
    return sample;
}

/* Returns whether @trace has one top span, which is no root and which this sample stands for.
 * Several are the steps of a parent that has not ended. */
static bool live_has_top(const struct live *s, const struct item *trace)
{
    const struct row *top = NULL;
    struct strmap ids;
    size_t n = 0;

    strmap_init(&ids);
    for (size_t i = 0; i < trace->n_listed; i++) {
        (void)strmap_put(&ids, trace->spans[i].id, &ids);
    }
    for (size_t i = 0; i < trace->n_listed; i++) {
        const struct row *r = &trace->spans[i];

        if (live_is_span(r) && (live_is_root(r) || strmap_get(&ids, r->parent) == NULL)) {
            top = r;
            n++;
        }
    }
    strmap_deinit(&ids);
    return n == 1 && !live_is_root(top) && keyset_has(&s->spans, slice_hash(top->id, 0));
}

static void live_on_found(struct trace_query *q)
{
    struct live *s = CONTAINER_OF(q, struct live, query);
    const struct item *item = q->status == 0 && q->result.n_items > 0 ? q->result.items : NULL;
    struct eval *e = s->call.eval;
    struct sample sample = {.output = SLICE("")};

    if (item != NULL && (s->judge.spec.target == SPEC_EVALUATOR_TRACES
                             ? !s->is_tentative || live_has_top(s, item)
                             : live_selects(&s->judge.spec, &item->row))) {
        sample = live_sample_of(s, item);
    }
    if (!e->stopped && sample.output.n > 0) {
        eval_call_judge(&s->call, &s->judge, &sample);
        trace_query_end(q);
    } else if (!e->stopped && q->status != 0 && !s->is_tentative) {
        const struct slice why = arena_slice(&s->arena, slice_str(q->err.text));

        trace_query_end(q);
        live_store(s, (struct row){.code = SLICE("error"), .why = why});
    } else {
        trace_query_end(q);
        live_finish(s);
    }
    e->cfg.hold(e->cfg.arg, false);
}

static void live_write_condition(struct jsonw *w, const char *field, struct slice value)
{
    jsonw_obj(w);
    jsonw_kstr(w, "field", field);
    jsonw_kstr(w, "op", "eq");
    jsonw_kslice(w, "value", value);
    jsonw_obj_end(w);
}

static void live_look_up(struct live *s)
{
    struct eval *e = s->call.eval;
    struct jsonw_object o;
    struct jsonw *w = jsonw_begin(&o);

    if (s->judge.spec.target == SPEC_EVALUATOR_TRACES) {
        jsonw_kstr(w, "from", "traces");
        jsonw_kraw(w, "with", SLICE("[\"content\",\"spans\"]"));
        jsonw_key(w, "filter");
        live_write_condition(w, "id", s->row.trace);
    } else {
        jsonw_kraw(w, "with", SLICE("[\"content\"]"));
        jsonw_karr(w, "filter");
        live_write_condition(w, "trace", s->row.trace);
        live_write_condition(w, "id", s->row.id);
        jsonw_arr_end(w);
    }

    s->query = (struct trace_query){.by = e->cfg.finder,
                                    .reply = e->cfg.mailbox,
                                    .done = live_on_found,
                                    .team = s->row.team,
                                    .as_span = true};
    e->cfg.hold(e->cfg.arg, true);
    trace_query_begin(&s->query, jsonw_finish(&o, &s->arena));
}

static void live_advance(struct eval *e)
{
    while (!e->stopped && e->n_scoring < LIVE_SCORING_MAX && !list_empty(&e->waiting)) {
        struct live *s = LIST_FIRST(&e->waiting, struct live, link);

        list_remove(&s->link);
        if (live_is_erased(s)) {
            live_free(s);
            continue;
        }
        e->n_scoring++;
        if (s->looks_up) {
            live_look_up(s);
        } else {
            eval_call_judge(&s->call, &s->judge,
                            &(struct sample){.input = s->row.input,
                                             .output = s->row.output,
                                             .input_meta = s->row.meta,
                                             .output_meta = s->row.meta,
                                             .keys = &s->row.key,
                                             .n_keys = 1});
        }
    }
}

static void live_on_due(struct timer *t)
{
    struct live *s = CONTAINER_OF(t, struct live, timer);
    struct eval *e = s->call.eval;
    bool is_wanted;

    (void)pthread_mutex_lock(&e->lock);
    is_wanted = strmap_get(&e->sampled, s->key) == s;
    if (is_wanted) {
        (void)strmap_remove(&e->sampled, s->key);
    }
    (void)pthread_mutex_unlock(&e->lock);
    list_remove(&s->link);
    if (!is_wanted) {
        live_free(s);
        return;
    }
    list_push_back(&e->waiting, &s->link);
    live_advance(e);
}

static void live_on_sample(struct letter *l)
{
    struct live *s = CONTAINER_OF(l, struct live, letter);
    struct eval *e = s->call.eval;

    timer_init(&s->timer, e->cfg.loop, live_on_due);
    list_push_back(s->looks_up ? &e->delayed : &e->waiting, &s->link);
    if (s->looks_up) {
        timer_start(&s->timer,
                    s->judge.spec.target == SPEC_EVALUATOR_TRACES
                        ? s->judge.spec.delay_ms * (s->is_tentative ? LIVE_ROOT_DELAYS : 1)
                        : LIVE_UPDATE_DELAY_MS);
    }
    live_advance(e);
}

void eval_live_stop(struct eval *e)
{
    struct list *const lists[] = {&e->delayed, &e->waiting};

    for (size_t i = 0; i < ARRAY_LEN(lists); i++) {
        while (!list_empty(lists[i])) {
            struct live *s = LIST_FIRST(lists[i], struct live, link);

            list_remove(&s->link);
            timer_stop(&s->timer);
            metric_add(METRIC_evaluations_failed_total, !s->is_tentative);
            live_free(s);
        }
    }
}

/* --- sampling, under the lock --- */

static struct slice live_id(struct arena *a, const struct eval_judge *judge, const struct row *r,
                            struct slice target)
{
    char hex[2 * SHA256_BYTES + 1];
    uint8_t digest[SHA256_BYTES];

    crypto_sha256(slice_str(arena_printf(a, "%.*s\n%.*s\n%.*s", SLICE_FMT(judge->name),
                                         SLICE_FMT(r->trace), SLICE_FMT(target))),
                  digest);
    hex_encode(digest, sizeof digest, hex);
    return arena_slice(a, slice_of(hex, EVAL_TRACE_CHARS));
}

/* Returns false if an earlier sample covers @r. A root cancels a tentative sample. */
static bool live_enter(struct eval *e, struct live *s, const struct row *r)
{
    const struct slice tentative = slice_str(arena_join(&s->arena, s->id, SLICE("?")));
    struct live *earlier = strmap_get(&e->sampled, tentative);

    if (strmap_get(&e->sampled, s->id) != NULL) {
        return false;
    }
    if (s->is_tentative && earlier != NULL) {
        (void)keyset_add(&earlier->spans, slice_hash(r->id, 0));
        return false;
    }
    (void)strmap_remove(&e->sampled, tentative);
    (void)keyset_add(&s->spans, slice_hash(r->id, 0));
    s->key = s->is_tentative ? tentative : s->id;
    (void)strmap_put(&e->sampled, s->key, s);
    return true;
}

static void live_sample(struct eval *e, const struct eval_judge *judge, const struct row *r)
{
    const enum spec_evaluator_target of = judge->spec.target;
    const bool looks_up =
        of == SPEC_EVALUATOR_TRACES || (of == SPEC_EVALUATOR_SPANS && live_is_update(r));
    const size_t bytes =
        LIVE_OVERHEAD_BYTES + (looks_up ? 0 : r->input.n + r->output.n + r->meta.n);
    const struct slice target = of == SPEC_EVALUATOR_TRACES ? r->trace : r->id;
    const bool is_tentative = live_is_tentative(&judge->spec, r);
    struct live *s;

    if ((int64_t)(slice_hash(target, 1) % EVALUATOR_ALL) >= judge->spec.share) {
        return;
    }
    if (e->sampled_bytes + bytes > (is_tentative ? LIVE_BYTES_MAX / 2 : LIVE_BYTES_MAX)) {
        metric_add(METRIC_evaluations_failed_total, !is_tentative);
        return;
    }
    s = mem_zalloc(sizeof *s);
    arena_init(&s->arena, NULL);
    s->id = live_id(&s->arena, judge, r, target);
    s->is_tentative = is_tentative;
    if (looks_up && !live_enter(e, s, r)) {
        arena_deinit(&s->arena);
        mem_free(s);
        return;
    }
    s->looks_up = looks_up;
    s->bytes = bytes;
    e->sampled_bytes += bytes;
    s->judge = eval_judge_copy(&s->arena, judge);
    s->row = (struct row){.id = arena_slice(&s->arena, r->id),
                          .seen_us = r->seen_us,
                          .trace = arena_slice(&s->arena, r->trace),
                          .team = arena_slice(&s->arena, r->team),
                          .key = arena_slice(&s->arena, r->key),
                          .user = arena_slice(&s->arena, r->user),
                          .project = arena_slice(&s->arena, r->project),
                          .environment = arena_slice(&s->arena, r->environment),
                          .meta = looks_up ? SLICE("") : arena_slice(&s->arena, r->meta),
                          .input = looks_up ? SLICE("") : arena_slice(&s->arena, r->input),
                          .output = looks_up ? SLICE("") : arena_slice(&s->arena, r->output)};
    s->call = (struct eval_call){.eval = e, .arena = &s->arena, .done = live_on_judged};
    s->call.team = s->row.team;
    s->call.owners = owner_list_of_copy(r, &s->arena);
    if (of == SPEC_EVALUATOR_TRACES) { /* The judge reads all its spans, whoever they name. */
        owner_list_add(&s->call.owners, &s->arena, ERASE_ANONYMOUS, r->trace);
    }
    s->letter.deliver = live_on_sample;
    mailbox_send(e->cfg.mailbox, &s->letter);
}

/* Returns whether it has left out samples of the other kind. */
static bool live_sample_rows(struct eval *e, struct slice rows, bool tentatively)
{
    bool has_others = false;
    struct slice bytes;
    struct row r;

    while (e->open && e->teams.n_live > 0 && row_next(&rows, &bytes) == 1) {
        if (row_read(bytes, &r) != 0 || r.team.n == 0) {
            continue;
        }
        for (struct eval_rule *k = strmap_get(&e->teams, r.team); k != NULL; k = k->next) {
            if (live_is_tentative(&k->judge.spec, &r) != tentatively) {
                has_others = true;
            } else if (live_wants(&k->judge.spec, &r)) {
                live_sample(e, &k->judge, &r);
            }
        }
    }
    return has_others;
}

/* Roots come first, so that their children in the same batch cost no sample. */
void eval_rows(struct eval *e, struct slice rows)
{
    (void)pthread_mutex_lock(&e->lock);
    if (live_sample_rows(e, rows, false)) {
        (void)live_sample_rows(e, rows, true);
    }
    (void)pthread_mutex_unlock(&e->lock);
}

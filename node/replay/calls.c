/* Turns records into calls, and estimates the usage of those that were refused at the time. */
#include "base/check.h"
#include "node/pricing/guess.h"
#include "node/replay/attempt.h"
#include "node/telemetry/recent/record.h"

#define CALLS_MODELS_MAX           4096
#define CALLS_OUTPUT_GUESS         256 /* Tokens, if no request has been served. */
#define CALLS_TEXT_BYTES_PER_TOKEN 16  /* A large request with more than this has media. */
#define CALLS_MEDIA_BYTES_MIN      16384

/* Whether another configuration might have served the request. */
static bool calls_was_refused(const struct row *row)
{
    static const char *const codes[] = {
        "budget_exceeded",       "budget_reserved",   "rate_limit_exceeded", "concurrency_exceeded",
        "upstream_rate_limited", "model_not_allowed", "model_not_found",     "unpriced_model"};
    const struct facts f = {{row->request_facts, row->bound_facts}};

    for (size_t i = 0; i < ARRAY_LEN(codes); i++) {
        if (slice_eq(row->code, slice_str(codes[i]))) {
            return true;
        }
    }
    if (row->failures.n > 0 && (row->status >= 500 || row->status == 429) &&
        (row->code.n == 0 || slice_search(row->code, SLICE("upstream")) < row->code.n)) {
        return true;
    }
    /* This is also the code for what a key requires, and for a request without a bound. */
    if (slice_eq(row->code, SLICE("invalid_request"))) {
        return row->attempts == 0 || FACT(&f, has_tools) || FACT(&f, thinking) > 0;
    }
    return slice_eq(row->code, SLICE("unsupported_parameter")) && row->failures.n > 0;
}

/* Its client has left, and its usage is in the row of a late cost. */
static bool calls_was_left(const struct row *row)
{
    return (row->flags & ROW_CLIENT_LEFT) != 0 && row->code.n == 0 && row->provider.n > 0 &&
           (row->input_tokens | row->output_tokens | row->cost_pusd) == 0;
}

static bool calls_lacks_usage(const struct row *row)
{
    /* A timeout has an estimated cost, although nothing was served. */
    return calls_was_left(row) || (row->status >= 500 && row->output_tokens == 0) ||
           ((row->status >= 400 || row->code.n > 0) &&
            (row->input_tokens | row->output_tokens | row->cost_pusd) == 0);
}

/* Returns why the record is not replayed, or REPLAY_NOTE_N_. */
static enum replay_note calls_why_skipped(const struct replay *r, const struct row *row)
{
    const struct view_key *k = view_key_find(r->sides[0].view, row->key);
    struct account_view account;

    if (row->rpc_method.n > 0) {
        return REPLAY_NOTE_tool_calls;
    }
    if (k == NULL || (r->cfg.team.n > 0 && !slice_eq(k->spec.team, r->cfg.team))) {
        return REPLAY_NOTE_former_keys;
    }
    if (!calls_lacks_usage(row) || calls_was_left(row)) {
        return REPLAY_NOTE_N_;
    }
    if (row->budget.n > 0 && fsm_account_by_budget(r->cfg.present, row->budget, &account) == 0 &&
        account.prepaid) {
        return REPLAY_NOTE_prepaid;
    }
    if (row->budget.n > 0 && row->child_path.n > 0 &&
        !fsm_get(r->cfg.present, KIND_BUDGET, slice_of(row->budget.p, slice_find(row->budget, '/')),
                 NULL)) {
        return REPLAY_NOTE_child_keys;
    }
    return calls_was_refused(row) ? REPLAY_NOTE_N_ : REPLAY_NOTE_failed_requests;
}

void replay_skip(struct replay *r, uint64_t at_us, enum replay_note why)
{
    r->tally.skipped += at_us >= r->cfg.since_us;
    r->tally.notes[why] |= at_us >= r->cfg.since_us;
}

static struct slice calls_copy(struct replay *r, struct slice text)
{
    return text.n > 0 ? arena_slice(&r->batch_arena, text) : SLICE("");
}

static void calls_read_tags(struct replay *r, struct slice meta, struct view_facts *f)
{
    struct spec_kv tags[TAGS_MAX];
    yyjson_val *key, *value;
    yyjson_doc *doc;
    size_t i, n;

    if (meta.n == 0 || json_parse(meta, &doc, NULL) != 0) {
        return;
    }
    yyjson_obj_foreach(yyjson_doc_get_root(doc), i, n, key, value)
    {
        if (yyjson_is_str(value) && f->n_tags < TAGS_MAX) {
            tags[f->n_tags++] =
                (struct spec_kv){calls_copy(r, json_slice(key)), calls_copy(r, json_slice(value))};
        }
    }
    f->tags = f->n_tags > 0 ? arena_dup(&r->batch_arena, tags, f->n_tags * sizeof *tags) : NULL;
    yyjson_doc_free(doc);
}

/* Providers can report any number, and sums of these must not overflow. */
static uint64_t calls_count(i128 n)
{
    return (uint64_t)MIN(n, INT32_MAX);
}

static struct replay_usage calls_usage(const struct row *row)
{
    struct replay_usage u = {.input = calls_count(row->input_tokens),
                             .output = calls_count(row->output_tokens),
                             .total_us = (uint64_t)MAX(0, (i128)row->total_us - row->wait_us)};

    u.cached = MIN(row->cached_tokens, u.input);
    u.written = MIN(row->cache_write_tokens, u.input - u.cached);
    u.bytes =
        calls_count(row->request_bytes > 0 ? row->request_bytes : u.input * LIKELY_BYTES_PER_TOKEN);
    return u;
}

/* An older record is guessed to be plain chat, and whatever depends on that is reported as unknown.
 * So is one of a later version, with an API that this one does not know. */
static struct facts calls_facts(const struct row *row, const struct replay_usage *u)
{
    struct facts f = {{row->request_facts, row->bound_facts, row->usage_facts}};
    const bool has_media =
        u->input > 0 && u->bytes > CALLS_MEDIA_BYTES_MIN + u->input * CALLS_TEXT_BYTES_PER_TOKEN;
    enum facts_endpoint endpoint = (row->flags & ROW_EMBEDS) != 0 ? FACTS_EMBEDDINGS : FACTS_CHAT;

    if (FACT(&f, has_request) && FACT(&f, dialect) < DIALECT_BEDROCK &&
        FACT(&f, endpoint) <= FACTS_PASSTHROUGH) {
        return f;
    }
    if (u->input + u->output == 0 && !calls_lacks_usage(row)) {
        endpoint = FACTS_OTHER;
    }
    f = facts_of_request(
        DIALECT_OPENAI, endpoint,
        &(struct chat_facts){.n = 1, .n_messages = 1, .refers = has_media, .media = has_media});
    FACT_SET(&f, has_request, false);
    return f;
}

static void calls_add_usage(struct replay_model *m, const struct replay_usage *u)
{
    m->n++;
    m->sum.input += u->input;
    m->sum.cached += u->cached;
    m->sum.written += u->written;
    m->sum.output += u->output;
    m->sum.bytes += u->bytes;
    m->sum.total_us += u->total_us;
}

static void calls_learn(struct replay *r, const struct replay_call *c)
{
    struct replay_model *m = strmap_get(&r->tally.models, c->facts.asked);

    if (m == NULL && r->tally.models.n_live < CALLS_MODELS_MAX) {
        m = arena_zalloc(&r->arena, sizeof *m);
        (void)strmap_put(&r->tally.models, c->facts.asked, m);
    }
    if (m != NULL && c->usage.input > 0 && !c->is_estimated) {
        calls_add_usage(m, &c->usage);
        calls_add_usage(&r->tally.all_models, &c->usage);
    }
}

/* A skipped record is unknown if the change may affect it. */
static void calls_mark_skipped(struct replay *r, const struct row *row, enum replay_note why)
{
    struct replay_call c = {
        .at_us = row->at_us,
        .key = row->key,
        .user = row->user,
        .provider = row->provider,
        .model = row->model,
        .facts = {.user = row->user, .session = row->session, .asked = row->model_asked}};

    if (why == REPLAY_NOTE_tool_calls) {
        calls_read_tags(r, row->meta, &c.facts);
        c.cost_pusd = MAX(row->cost_pusd, row->reserved_pusd);
        replay_reach(r, KIND_MCP_SERVER,
                     slice_of(row->model.p, slice_search(row->model, SLICE("__"))));
        replay_tally_unknown(r, &c, replay_unreplayed_tool_call(r, &c, calls_was_refused(row)));
    } else if (why == REPLAY_NOTE_failed_requests && row->attempts > 0 &&
               replay_may_take_changed_route(r, &c)) {
        replay_tally_unknown(r, &c, REPLAY_UNKNOWN(rejected));
    }
}

void replay_add(struct replay *r, const struct row *row)
{
    const enum replay_note why = calls_why_skipped(r, row);
    struct replay_tally *t = &r->tally;
    struct replay_call *c;

    t->oldest_us = t->oldest_us > 0 && t->oldest_us < row->at_us ? t->oldest_us : row->at_us;
    replay_set_covered(r, row->at_us);
    if ((row->model_asked.n == 0 && (row->flags & ROW_CALLED) != 0 &&
         slice_eq(row->name, SLICE(RECORD_INTERNAL))) ||
        (row->attempts == 0 && record_is_late_cost(row->name))) {
        return; /* Neither a health probe nor a late cost is a request. */
    }
    if (why != REPLAY_NOTE_N_ && row->at_us >= r->cfg.since_us) {
        calls_mark_skipped(r, row, why);
    }
    if (why != REPLAY_NOTE_N_) {
        replay_skip(r, row->at_us, why);
        return;
    }
    c = arena_alloc(&r->batch_arena, sizeof *c);
    *c = (struct replay_call){.at_us = row->at_us,
                              .seed = slice_hash(row->id, 0),
                              .flags = row->flags,
                              .output_limit = calls_count(row->output_limit),
                              .list_pusd = row_list_cost(row),
                              .key = calls_copy(r, row->key),
                              .user = calls_copy(r, row->user),
                              .provider = calls_copy(r, row->provider),
                              .model = calls_copy(r, row->model),
                              .client_ip = calls_copy(r, row->client_ip),
                              .facts = {.user = (row->flags & ROW_USER_OF_BODY) == 0
                                                    ? calls_copy(r, row->user)
                                                    : SLICE(""),
                                        .session = calls_copy(r, row->session),
                                        .asked = calls_copy(r, row->model_asked)},
                              .usage = calls_usage(row),
                              .cost_pusd = row_cost(row),
                              .reserved_pusd = row->reserved_pusd,
                              .variant = SLICE(""),
                              .is_estimated = calls_lacks_usage(row),
                              .is_internal = slice_eq(row->name, SLICE(RECORD_INTERNAL))};
    if (row->request_bytes == 0 && row->input_tokens > 0) { /* An earlier version has written it. */
        c->output_limit = c->usage.output;
        REPLAY_NOTE(r, unknown_sizes);
    }
    t->notes[REPLAY_NOTE_child_keys] |= row->child_path.n > 0;
    calls_read_tags(r, row->meta, &c->facts);
    c->recorded = calls_facts(row, &c->usage);
    if (FACT(&c->recorded, has_own_bound)) {
        c->own_bound = c->recorded;
        c->recorded.words[FACTS_BOUND] = 0;
    }
    r->reaches_route = r->reaches_route || replay_may_take_changed_route(r, c);
    replay_read_failures(r, row, c);
    replay_learn_served(r, c);
    calls_learn(r, c);
    buf_add(&r->batch, &c, sizeof(struct replay_call *));
}

void replay_estimate(struct replay *r, struct replay_call *c)
{
    static const struct replay_model guess = {
        {.input = 1, .output = CALLS_OUTPUT_GUESS, .bytes = LIKELY_BYTES_PER_TOKEN}, .n = 1};
    const struct replay_model *m = strmap_get(&r->tally.models, c->facts.asked);
    struct replay_usage *u = &c->usage;

    if (m == NULL || m->n == 0) {
        c->is_guessed = true;
        m = r->tally.all_models.n > 0 ? &r->tally.all_models : &guess;
    }
    u->bytes = u->bytes > 0 ? u->bytes : m->sum.bytes / m->n;
    u->input = calls_count((i128)u->bytes * m->sum.input / m->sum.bytes);
    u->cached = calls_count((i128)u->input * m->sum.cached / m->sum.input);
    u->written = calls_count((i128)u->input * m->sum.written / m->sum.input);
    u->output = (c->flags & ROW_EMBEDS) == 0 ? m->sum.output / m->n : 0;
    u->output = c->output_limit > 0 && c->output_limit < u->output ? c->output_limit : u->output;
    u->total_us = m->sum.total_us / m->n;
}

/* OpenRouter's routes with which a key reads its own spending: in total, and for one request. */
#include <stdio.h>

#include "base/clock.h"
#include "base/mem.h"
#include "node/endpoints/system/key_info.h"
#include "node/endpoints/system/key_report.h"
#include "node/policy/litellm/openrouter_key.h"
#include "node/telemetry/formats/url_params.h"
#include "node/telemetry/query/cluster_query.h"

#define OWN_KEY_ROWS_A_TURN 1024

struct own_key {
    struct key_report report;
    struct letter letter;
    struct usage_scan *scan;
    struct litellm_key_budget budget;
    struct openrouter_usage usage;
};

/* Child keys and tokens share the key's name in usage and records, and must not see each other. */
static bool own_key_is_held(struct req *r)
{
    if (r->caller.key->child == NULL && r->caller.access_token.n == 0) {
        return true;
    }
    (void)req_fail(r, 403, "not_allowed", "Child keys and tokens must use /v1/quorate/quota.");
    return false;
}

/* --- /key --- */

static enum step_result own_key_respond(struct req *r, const struct own_key *k)
{
    struct jsonw w;
    struct buf out;

    buf_init(&out, KEY_REPORT_BYTES_MAX);
    jsonw_init_obj(&w, &out);
    jsonw_kobj(&w, "data");
    jsonw_kslice(&w, "label", r->caller.key->id);
    litellm_key_write_time(&w, "expires_at", r->caller.key->spec.expires_ms);
    openrouter_key_write(&w, &k->budget, &k->usage);
    openrouter_key_fill(&w, "is_free_tier is_management_key is_provisioning_key", "false");
    openrouter_key_fill(&w, "data_policy effective_budget organization_id workspace_id", "null");
    openrouter_key_fill(&w, "allowed_data_regions budgets", "[]");
    openrouter_key_fill(&w, "rate_limit", "{\"requests\":-1,\"interval\":\"10s\",\"note\":\"\"}");
    openrouter_key_fill(&w, "free_model_daily_requests",
                        "{\"limit\":0,\"remaining\":0,\"used\":0}");
    jsonw_obj_end(&w);
    jsonw_obj_end(&w);
    return key_report_respond(r, &out);
}

static void own_key_sum(struct letter *l)
{
    struct own_key *k = CONTAINER_OF(l, struct own_key, letter);
    const int64_t now_ms = clock_cluster_ms(clock_system());
    struct req *r = k->report.req;
    const struct view_team *team = r != NULL ? view_team_find(r->view, r->caller.key) : NULL;
    struct usage_row row;

    for (size_t n = 1; r != NULL && usage_scan_next(k->scan, &row); n++) {
        if ((team == NULL || row.hour * 3600000ull >= team->since_ms) &&
            slice_eq(row.dims.at[USAGE_KEY], r->caller.key->id) &&
            slice_eq(row.dims.at[USAGE_TEAM], r->caller.key->spec.team)) {
            openrouter_key_count(&k->usage, &row, now_ms);
        }
        if (n == OWN_KEY_ROWS_A_TURN) {
            mailbox_send(k->report.worker->mailbox, l);
            return;
        }
    }
    usage_scan_free(k->scan);
    if (r != NULL) {
        req_resume(r, own_key_respond(r, k));
    }
    key_report_end_turn(&k->report, 0);
}

/* Thread: Raft loop. */
static void own_key_clone(struct letter *l)
{
    struct own_key *k = CONTAINER_OF(l, struct own_key, letter);

    k->scan = usage_scan_new(consensus_fsm(k->report.worker->finder->consensus), 0, UINT32_MAX);
    l->deliver = own_key_sum;
    mailbox_send(k->report.worker->mailbox, l);
}

static void own_key_on_turn(struct key_report *p)
{
    mailbox_send(p->worker->finder->raft_mailbox, &CONTAINER_OF(p, struct own_key, report)->letter);
}

static void own_key_on_lines(void *r, const struct gov_quota_line *lines, size_t n)
{
    struct own_key *k = mem_alloc(sizeof *k);

    *k = (struct own_key){.letter.deliver = own_key_clone, .budget = key_info_budget(r, lines, n)};
    req_resume(r, key_report_begin(r, &k->report, own_key_on_turn));
}

static enum step_result own_key_run(struct req *r)
{
    return own_key_is_held(r) ? key_info_ask(r, own_key_on_lines) : STEP_REFUSED;
}

const struct handler openrouter_usage_key_handler = {
    .has_dialect = true, .dialect = DIALECT_OPENAI, .run = own_key_run, .cancel = key_info_cancel};

/* --- /generation --- */

static struct slice generation_id(struct req *r)
{
    const struct url_params all = url_params_read(exchange_request(r->exchange)->query, r->arena);

    return url_params_get(&all, SLICE("id"));
}

static void generation_write(struct jsonw *w, const struct row *r)
{
    jsonw_kslice(w, "request_id", r->id);
    litellm_key_write_time(w, "created_at", (int64_t)(r->at_us / 1000));
    jsonw_kslice(w, "model", r->model_asked);
    jsonw_kslice(w, "provider_name", r->provider);
    litellm_key_write_usd(w, "total_cost", row_charged(r));
    litellm_key_write_usd(w, "usage", row_charged(r));
    litellm_key_write_usd(w, "cache_discount", r->saved_pusd);
    jsonw_ku64(w, "tokens_prompt", r->input_tokens);
    jsonw_ku64(w, "tokens_completion", r->output_tokens);
    jsonw_ku64(w, "native_tokens_prompt", r->input_tokens);
    jsonw_ku64(w, "native_tokens_completion", r->output_tokens);
    jsonw_ku64(w, "native_tokens_cached", r->cached_tokens);
    jsonw_ku64(w, "latency", r->first_byte_us / 1000);
    jsonw_ku64(w, "generation_time", r->total_us / 1000);
    jsonw_kbool(w, "streamed", (r->flags & ROW_STREAM) != 0);
    jsonw_kbool(w, "cancelled", (r->flags & ROW_CLIENT_LEFT) != 0);
    jsonw_kbool(w, "is_byok", false);
    jsonw_kstr(w, "api_type", "completions");
    jsonw_kstr(w, "data_region", "global");
    jsonw_kstr(w, "origin", "");
    openrouter_key_fill(
        w,
        "app_id external_user finish_reason http_referer moderation_latency native_finish_reason "
        "native_tokens_completion_images native_tokens_reasoning num_fetches num_media_prompt "
        "num_input_audio_prompt num_media_completion num_search_results preset_id router "
        "provider_responses service_tier upstream_id upstream_inference_cost user_agent "
        "web_search_engine workspace_id",
        "null");
}

/* The cost of a response whose client has left is in a second row. */
struct generation {
    struct key_report report;
    char late_id[2 * RECORD_ID_BYTES]; /* Set once the request's own row has no usage. */
    struct row request;                /* That row. Only its numbers stay valid. */
};

/* Returns true if the cost must be looked up in another turn. A response that has begun and was
 * closed has at least an estimate of its tokens. */
static bool generation_awaits_cost(struct generation *g, const struct trace_query *q)
{
    const struct row *row = q->status == 0 && q->result.n_items > 0 ? &q->result.items->row : NULL;

    if (row == NULL || g->late_id[0] != 0 || row->input_tokens + row->output_tokens > 0 ||
        row->attempts == 0 || ((row->flags & ROW_CLIENT_LEFT) == 0 && row->code.n == 0)) {
        return false;
    }
    (void)snprintf(g->late_id, sizeof g->late_id, "%.*s." RECORD_LATE "%u", SLICE_FMT(row->id),
                   (unsigned)row->attempts);
    g->request = *row;
    return true;
}

static struct row generation_row(const struct generation *g, struct row row)
{
    if (g->late_id[0] != 0) {
        row.id.n = slice_find(row.id, '.');
        row.at_us = g->request.at_us;
        row.flags = g->request.flags;
        row.first_byte_us = g->request.first_byte_us;
        row.cost_pusd += g->request.cost_pusd;
        row.markup_pusd += g->request.markup_pusd;
    }
    return row;
}

static enum step_result generation_respond(struct req *r, const struct generation *g)
{
    const struct trace_query *q = &g->report.query;
    struct jsonw w;
    struct row row;
    struct buf out;

    if (q->status != 0 || (q->result.n_items == 0 && q->result.can_improve)) {
        return req_fail(r, 503, "overloaded", "%s",
                        q->status != 0 ? q->err.text : q->result.warning);
    }
    if (q->result.n_items == 0) {
        return req_fail(
            r, 404, "not_found",
            "This key has no recorded response with that id. A new one takes a moment.");
    }
    row = generation_row(g, q->result.items->row);
    buf_init(&out, KEY_REPORT_BYTES_MAX);
    jsonw_init_obj(&w, &out);
    jsonw_kobj(&w, "data");
    jsonw_kslice(&w, "id", generation_id(r));
    generation_write(&w, &row);
    jsonw_obj_end(&w);
    jsonw_obj_end(&w);
    return key_report_respond(r, &out);
}

static void generation_on_done(struct trace_query *q)
{
    struct generation *g = CONTAINER_OF(q, struct generation, report.query);
    struct key_report *p = &g->report;
    const bool goes_on = p->req != NULL && generation_awaits_cost(g, q);

    if (p->req != NULL && !goes_on) {
        req_resume(p->req, generation_respond(p->req, g));
    }
    trace_query_end(q);
    key_report_end_turn(p, goes_on ? 1 : 0);
}

static void generation_on_turn(struct key_report *p)
{
    const struct generation *g = CONTAINER_OF(p, struct generation, report);
    struct req *r = p->req;
    struct jsonw_object o;

    jsonw_kstr(jsonw_begin(&o), "from", "requests");
    jsonw_ku64(&o.w, "limit", 1);
    jsonw_kstr(&o.w, "filter",
               g->late_id[0] != 0
                   ? arena_printf(r->arena, "id=\"%s\"", g->late_id)
                   : arena_printf(r->arena, "key=\"%.*s\" response_hash=%s",
                                  SLICE_FMT(r->caller.key->id),
                                  arena_u64(r->arena, row_response_key(generation_id(r)))));
    p->query.done = generation_on_done;
    trace_query_begin(&p->query, jsonw_finish(&o, r->arena));
}

static enum step_result generation_run(struct req *r)
{
    if (generation_id(r).n == 0) {
        return req_fail(r, 400, "invalid_request", "Pass the id of a response as `id`.");
    }
    return own_key_is_held(r)
               ? key_report_begin(r, mem_zalloc(sizeof(struct generation)), generation_on_turn)
               : STEP_REFUSED;
}

const struct handler openrouter_usage_generation_handler = {
    .has_dialect = true, .dialect = DIALECT_OPENAI, .run = generation_run};

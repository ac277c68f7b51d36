/* Gives each agent a refusal in the form that stops it at once and shows the message.
 *
 *                  a budget is exhausted        other final refusals    worth a retry
 *   Claude Code    429 billing_error, headers   400 policy_blocked      unchanged
 *   Codex          429 usage_limit_reached      400                     503 instead of 429
 *   the others     402 instead of 429           400 instead of 429      unchanged
 *
 * A budget that sets its `status` gives that to all of them.
 *
 * Claude Code retries a 403, and repeats any other 400 with fewer and fewer features. Codex retries
 * everything but 400 and 429, and never a 429. The others retry every 429. */
#include <string.h>

#include "base/clock.h"
#include "base/jsonw.h"
#include "node/gov/lease/gauge.h"
#include "node/pipeline/request/agent.h"

#define CLAUDE_HEADER(name) "anthropic-ratelimit-unified-" name
#define CODEX_TEXT_HEADER   "x-codex-promo-message" /* The only text of ours that it prints. */

static bool agent_has_code(const char *code, const char *wanted)
{
    return strcmp(code, wanted) == 0;
}

static bool agent_is_out_of_budget(const struct req_error *e)
{
    return agent_has_code(e->code, "budget_exceeded");
}

static void agent_set_budget_status(struct req_error *e, int http)
{
    e->http = e->http_is_set ? e->http : http;
}

static bool agent_is_policy(const char *code)
{
    return agent_has_code(code, "guardrail_blocked") || agent_has_code(code, "model_not_allowed") ||
           agent_has_code(code, "unpriced_model");
}

static const char *agent_unix_time(struct req *r, int64_t at_ms)
{
    return arena_u64(r->arena, (uint64_t)(at_ms + 999) / 1000);
}

/* --- Claude Code --- */

static void agent_claude_resets(struct req *r, int64_t at_ms, struct headers *h)
{
    if (at_ms > 0) {
        headers_add_str(h, CLAUDE_HEADER("reset"), agent_unix_time(r, at_ms));
        headers_add_str(h, CLAUDE_HEADER("overage-reset"), agent_unix_time(r, at_ms));
    }
}

void agent_budget_headers(struct req *r, struct headers *h)
{
    struct view_path space;
    struct gov_gauge g;
    const char *status;

    /* The client's own plan reports its usage in the same headers. */
    if (r->error.http != 0 ||
        (FACT(&r->log.facts, is_byok) && headers_has(h, CLAUDE_HEADER("status"))) ||
        !gov_gauge_read(r->worker->gov, req_visible_budgets(r, &space), &g)) {
        return;
    }
    status = g.percent >= 75 ? "allowed_warning" : "allowed";
    headers_add_str(h, CLAUDE_HEADER("status"), status);
    headers_add_str(h, CLAUDE_HEADER("overage-status"), status);
    headers_add_str(h, CLAUDE_HEADER("representative-claim"), "overage");
    headers_add_str(h, CLAUDE_HEADER("overage-utilization"),
                    arena_printf(r->arena, "%d.%02d", g.percent / 100, g.percent % 100));
    if (g.percent >= 75) {
        headers_add_str(h, CLAUDE_HEADER("overage-surpassed-threshold"),
                        g.percent >= 95 ? "0.95" : "0.75");
    }
    agent_claude_resets(r, g.resets_at_ms, h);
}

/* With a representative claim, it would replace the message with its own. */
static void agent_shape_for_claude(struct req *r, struct headers *h)
{
    struct req_error *e = &r->error;
    const int64_t wait_ms = e->resets_at_ms - loop_cluster_ms(r->worker->loop);

    if (agent_is_out_of_budget(e)) {
        agent_set_budget_status(e, 429);
        e->retry_after_s = -1; /* That one would be cut to a minute. */
        headers_add_str(h, CLAUDE_HEADER("status"), "rejected");
        headers_add_str(h, CLAUDE_HEADER("overage-disabled-reason"), "org_spend_cap_reached");
        agent_claude_resets(r, e->resets_at_ms, h);
        if (wait_ms > 0) {
            headers_add_str(h, "retry-after", agent_unix_time(r, wait_ms));
        }
    } else if (agent_is_policy(e->code)) {
        e->http = 400;
        e->should_retry = 0;
    }
}

/* --- Codex --- */

/* Codex drops a header that is not ASCII, and continues the sentence. */
static const char *agent_codex_text(struct req *r)
{
    struct slice message = slice_str(req_error_text(r));
    char *text;

    message.n -= slice_ends(message, SLICE("."));
    text = arena_strdup(r->arena, message);
    for (char *p = text; *p != 0; p++) {
        *p = (unsigned char)*p < ' ' || (unsigned char)*p >= 0x7f ? '?' : *p;
    }
    return text;
}

static void agent_shape_for_codex(struct req *r, struct headers *h)
{
    struct req_error *e = &r->error;

    if (agent_is_out_of_budget(e)) {
        agent_set_budget_status(e, 429);
        e->extra = NULL;
        if (e->resets_at_ms > 0) {
            struct jsonw_object o;
            struct slice members;

            jsonw_kraw(jsonw_begin(&o), "resets_at",
                       slice_str(agent_unix_time(r, e->resets_at_ms)));
            members = jsonw_finish_members(&o, r->arena);
            e->extra = members.p;
        }
        headers_add_str(h, CODEX_TEXT_HEADER, agent_codex_text(r));
    } else if (e->http == 429) {
        e->http = e->should_retry == 0 ? 400 : 503;
    } else if (e->http == 403 || e->http == 413 || agent_has_code(e->code, "model_not_found")) {
        e->http = 400;
    }
}

/* --- all of them --- */

void agent_shape_error(struct req *r, struct headers *h)
{
    struct req_error *e = &r->error;

    if (agent_is(r, AGENT_CLAUDE_CODE)) {
        agent_shape_for_claude(r, h);
    } else if (agent_is(r, AGENT_CODEX)) {
        agent_shape_for_codex(r, h);
    } else if (agent_is_out_of_budget(e)) {
        agent_set_budget_status(e, 402);
        if (e->http != 429) { /* After a 429, only the quota's id keeps Gemini CLI from retrying. */
            e->quota_id = NULL; /* It would print its own text about a daily quota. */
        }
    } else if (e->http == 429 && e->should_retry == 0) {
        e->http = 400;
    }
}

static const char *agent_error_type(const struct req *r, const char *code)
{
    const bool is_budget = agent_has_code(code, "budget_exceeded");

    if (agent_is(r, AGENT_CLAUDE_CODE)) {
        if (is_budget) {
            return "billing_error";
        }
        return agent_is_policy(code) ? "policy_blocked" : NULL;
    }
    return is_budget && agent_is(r, AGENT_CODEX) ? "usage_limit_reached" : NULL;
}

bool agent_error_body(struct req *r, struct buf *out)
{
    const char *type = agent_error_type(r, r->error.code);
    struct dialect_error d;
    struct jsonw w;

    if (type == NULL) {
        return false;
    }
    d = req_dialect_error(r);
    d.type = type;
    dialect_error_body(r->dialect, &d, out);
    if (agent_is(r, AGENT_CODEX) && !out->full) {
        /* Over a WebSocket this body becomes the error event, which has to carry the header. */
        jsonw_init(&w, out);
        jsonw_reopen(&w);
        jsonw_kobj(&w, "headers");
        jsonw_kstr(&w, CODEX_TEXT_HEADER, agent_codex_text(r));
        jsonw_obj_end(&w);
        jsonw_obj_end(&w);
    }
    return true;
}

void agent_shape_event(const struct req *r, struct dialect_error *e)
{
    if (agent_is(r, AGENT_CODEX) && (agent_has_code(e->code, "budget_exceeded") ||
                                     agent_has_code(e->code, "guardrail_blocked"))) {
        e->code = "invalid_prompt"; /* With any other, it retries or hides the message. */
    } else {
        e->type = agent_error_type(r, e->code);
    }
}

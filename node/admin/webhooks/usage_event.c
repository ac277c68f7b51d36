#include "node/admin/webhooks/usage_event.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/clock.h"
#include "base/money.h"
#include "node/telemetry/recent/record.h"

static void usage_event_time(struct jsonw *w, const char *key, uint64_t us)
{
    char text[CIVIL_TEXT_BYTES];

    civil_text((int64_t)(us / 1000), text);
    jsonw_kstr(w, key, text);
}

static void usage_event_text(struct jsonw *w, const char *key, struct slice text)
{
    if (text.n > 0) {
        jsonw_kslice(w, key, text);
    }
}

static void usage_event_usd(struct jsonw *w, const char *key, uint64_t pusd)
{
    jsonw_kstr(w, key, amount_text((i128)pusd, 12, (char[AMOUNT_TEXT_BYTES]){0}));
}

/* A request's metadata has its tags, and its earlier attempts as a list. */
static void usage_event_tags(struct jsonw *w, struct slice meta)
{
    yyjson_doc *doc = NULL;
    yyjson_val *key, *v;
    size_t i, n;

    jsonw_kobj(w, "tags");
    if (meta.n > 0 && json_parse_loose(meta, &doc) == 0) {
        yyjson_obj_foreach(yyjson_doc_get_root(doc), i, n, key, v)
        {
            if (yyjson_is_str(v)) {
                jsonw_key_slice(w, json_slice(key));
                jsonw_slice(w, json_slice(v));
            }
        }
        yyjson_doc_free(doc);
    }
    jsonw_obj_end(w);
}

void usage_event_item(struct jsonw *w, const struct row *r, bool sees_cost)
{
    const size_t own = slice_find(r->id, '.');
    const bool is_late = own < r->id.n && record_is_late_cost(r->name);

    jsonw_obj(w);
    jsonw_kslice(w, "id", r->id);
    jsonw_kstr(w, "type", is_late ? "correction" : "request");
    jsonw_kslice(w, "request_id", slice_of(r->id.p, is_late ? own : r->id.n));
    usage_event_text(w, "name", r->name);
    usage_event_time(w, "at", r->at_us);
    jsonw_ku64(w, "duration_ms", r->total_us / 1000);
    jsonw_kslice(w, "team", r->team);
    jsonw_kslice(w, "key", r->key);
    usage_event_text(w, "child_path", r->child_path);
    usage_event_text(w, "user", r->user);
    usage_event_text(w, "session", r->session);
    usage_event_text(w, "trace", r->trace);
    usage_event_tags(w, r->meta);
    jsonw_kslice(w, "model_asked", r->model_asked);
    jsonw_kslice(w, "provider", r->provider);
    jsonw_kslice(w, "model", r->model);
    jsonw_ku64(w, "status", r->status);
    usage_event_text(w, "code", r->code);
    jsonw_ku64(w, "input_tokens", r->input_tokens);
    jsonw_ku64(w, "output_tokens", r->output_tokens);
    jsonw_ku64(w, "cached_tokens", r->cached_tokens);
    jsonw_ku64(w, "cache_write_tokens", r->cache_write_tokens);
    usage_event_usd(w, "charged_usd", row_charged(r));
    if (sees_cost) {
        usage_event_usd(w, "cost_usd", row_cost(r));
        usage_event_usd(w, "list_cost_usd", row_list_cost(r));
    }
    if ((r->flags & ROW_CACHE_HIT) != 0) {
        jsonw_kbool(w, "cache_hit", true);
    }
    if ((r->flags & ROW_UNPRICED) != 0) {
        jsonw_kbool(w, "unpriced", true);
    }
    jsonw_obj_end(w);
}

void usage_event_gap(struct jsonw *w, const struct usage_gap *g)
{
    char id[64];

    (void)snprintf(id, sizeof id, "gap_%" PRIx64 "_%" PRIx64 "_%" PRIx64, g->segment, g->from,
                   g->to);
    jsonw_obj(w);
    jsonw_kstr(w, "id", id);
    jsonw_kstr(w, "cause", g->cause);
    usage_event_time(w, "since", g->since_us);
    usage_event_time(w, "until", g->until_us + 999999); /* The text may have whole seconds. */
    if (g->n_records > 0) {
        jsonw_ku64(w, "records", g->n_records);
    }
    jsonw_obj_end(w);
}

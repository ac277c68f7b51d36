#include "node/admin/webhooks/audit_event.h"

#include <stdio.h>

#include "base/clock.h"
#include "base/crypto.h"
#include "base/jsonw.h"
#include "base/text/split.h"
#include "raft/state/fsm_audit.h"

#define AUDIT_SEVERITY_INFO 9

/* Returns false if the entry before @l is lost. A gap does not tell, because a correction of the
 * ledger can take a number without an entry. */
static bool audit_previous_hash(const struct fsm *f, const struct chain_link *l,
                                uint8_t ret[CHAIN_HASH_BYTES])
{
    uint8_t hash[CHAIN_HASH_BYTES];
    uint64_t low = 0, high = l->no - 1;
    struct chain_link other;
    struct buf b;

    (void)fsm_note_start(f, ret);
    for (uint64_t no = high; low < high; no = high - (high - low) / 2) {
        if (fsm_note_kept_next(f, no - 1, &other) && other.no < l->no) {
            memcpy(ret, other.hash, CHAIN_HASH_BYTES);
            low = other.no;
        } else {
            high = no - 1;
        }
    }
    if (fsm_note_next(f, 0, &other) && other.no == l->no) {
        (void)fsm_note_start(f, ret);
    }
    buf_init(&b, CHAIN_HASH_BYTES + l->text.n);
    buf_add(&b, ret, CHAIN_HASH_BYTES);
    buf_add_slice(&b, l->text);
    crypto_sha256(buf_slice(&b), hash);
    buf_deinit(&b);
    return memcmp(hash, l->hash, sizeof hash) == 0;
}

bool audit_event_json(const struct fsm *f, const struct chain_link *l, struct jsonw *w)
{
    char text[2 * CHAIN_HASH_BYTES + 1];
    uint8_t previous[CHAIN_HASH_BYTES];
    const bool has_previous = audit_previous_hash(f, l, previous);

    jsonw_raw(w, l->text);
    jsonw_reopen(w);
    (void)snprintf(text, sizeof text, AUDIT_EVENT "-%llu", (unsigned long long)l->no);
    jsonw_kstr(w, "id", text);
    jsonw_kstr(w, "type", AUDIT_EVENT);
    hex_encode(previous, CHAIN_HASH_BYTES, text);
    jsonw_kstr(w, "previous_hash", has_previous ? text : "");
    hex_encode(l->hash, CHAIN_HASH_BYTES, text);
    jsonw_kstr(w, "hash", text);
    jsonw_kslice(w, "text", l->text);
    jsonw_obj_end(w);
    return has_previous;
}

static void audit_attribute(struct jsonw *w, const char *key, const char *type, struct slice value)
{
    jsonw_obj(w);
    jsonw_kstr(w, "key", key);
    jsonw_kobj(w, "value");
    jsonw_kslice(w, type, value);
    jsonw_obj_end(w);
    jsonw_obj_end(w);
}

/* A test event has no `text`, and is its own body. */
static void audit_log_record(struct jsonw *w, struct slice json)
{
    static const char *const members[] = {"who",           "what", "kind", "name",
                                          "previous_hash", "hash", NULL};
    char name[64], digits[SLICE_U64_BYTES];
    yyjson_doc *doc = NULL;
    yyjson_val *event, *text, *at;
    int64_t at_ms;

    (void)json_parse_loose(json, &doc);
    event = yyjson_doc_get_root(doc);
    text = yyjson_obj_get(event, "text");
    at = yyjson_obj_get(event, "at");
    jsonw_obj(w);
    if (yyjson_is_str(at) && civil_parse_any(yyjson_get_str(at), &at_ms) == 0) {
        jsonw_kslice(w, "timeUnixNano", slice_u64((uint64_t)at_ms * 1000000, digits));
    }
    jsonw_ku64(w, "severityNumber", AUDIT_SEVERITY_INFO);
    jsonw_kstr(w, "eventName", text != NULL ? "quorate.audit" : "quorate.webhook.test");
    jsonw_kobj(w, "body");
    jsonw_kslice(w, "stringValue", text != NULL ? json_slice(text) : json);
    jsonw_obj_end(w);
    if (text != NULL) {
        jsonw_karr(w, "attributes");
        audit_attribute(w, "quorate.audit.no", "intValue",
                        slice_u64(yyjson_get_uint(yyjson_obj_get(event, "no")), digits));
        for (const char *const *m = members; *m != NULL; m++) {
            (void)snprintf(name, sizeof name, "quorate.audit.%s", *m);
            audit_attribute(w, name, "stringValue", json_slice(yyjson_obj_get(event, *m)));
        }
        jsonw_arr_end(w);
    }
    jsonw_obj_end(w);
    yyjson_doc_free(doc);
}

void audit_event_otlp(struct slice events, const char *cluster, struct buf *out)
{
    struct jsonw w;

    jsonw_init_obj(&w, out);
    jsonw_karr(&w, "resourceLogs");
    jsonw_obj(&w);
    jsonw_kobj(&w, "resource");
    jsonw_karr(&w, "attributes");
    audit_attribute(&w, "service.name", "stringValue", SLICE("quorate"));
    audit_attribute(&w, "quorate.cluster", "stringValue", slice_str(cluster));
    jsonw_arr_end(&w);
    jsonw_obj_end(&w);
    jsonw_karr(&w, "scopeLogs");
    jsonw_obj(&w);
    jsonw_karr(&w, "logRecords");
    while (events.n > 0) {
        audit_log_record(&w, split_next(&events, '\n'));
    }
    for (int depth = 0; depth < 3; depth++) {
        jsonw_arr_end(&w);
        jsonw_obj_end(&w);
    }
}

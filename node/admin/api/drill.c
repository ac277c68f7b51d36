/* POST providers/NAME/drill starts or ends fault injection. It patches the provider, so that every
 * node sees the drill and the audit log records it. The drill ends by the ledger's clock. */
#include <stdio.h>

#include "base/jsonw.h"
#include "node/admin/api/api_i.h"

#define DRILL_MS_MAX 86400000

static void drill_run(struct call *c)
{
    struct cmd_resource_op *op = &c->ops[0];
    char until[CIVIL_TEXT_BYTES];

    if (c->drill.ms > 0) {
        struct jsonw_object o;
        struct jsonw *w = jsonw_begin(&o);
        uint64_t percent = 0;
        (void)scan_u64(c->drill.percent, 100, &percent); /* drill_post() has checked it. */
        civil_text(fsm_now_ms(consensus_fsm(c->api->cfg.consensus)) + (int64_t)c->drill.ms, until);
        jsonw_kobj(w, "drill");
        jsonw_kslice(w, "fault", c->drill.fault);
        jsonw_ku64(w, "percent", percent);
        jsonw_kstr(w, "until", until);
        jsonw_obj_end(w);
        op->spec = jsonw_finish(&o, &c->arena);
    } else {
        op->spec = SLICE("{\"drill\":null}");
    }
    resources_run_patch(c);
}

/* Accepts only characters that need no escaping in JSON. */
static bool drill_is_word(struct slice s)
{
    for (size_t i = 0; i < s.n; i++) {
        if (!((s.p[i] >= 'a' && s.p[i] <= 'z') || (s.p[i] >= '0' && s.p[i] <= '9'))) {
            return false;
        }
    }
    return s.n > 0;
}

void drill_post(struct call *c, struct slice provider)
{
    struct slice lasts;
    yyjson_val *root;
    yyjson_doc *doc;
    uint64_t ignored;
    bool ends;

    if (json_parse_raw_numbers(buf_slice(&c->body), &doc, NULL) != 0) {
        call_refuse(c, 400, "invalid_request", "Expected {\"fault\", \"percent\", \"for\"}.");
        return;
    }
    root = yyjson_doc_get_root(doc);
    c->drill.fault = arena_slice(&c->arena, field_text(yyjson_obj_get(root, "fault")));
    c->drill.percent = arena_slice(&c->arena, field_text(yyjson_obj_get(root, "percent")));
    c->drill.percent = c->drill.percent.n > 0 ? c->drill.percent : SLICE("100");
    lasts = arena_slice(&c->arena, field_text(yyjson_obj_get(root, "for")));
    yyjson_doc_free(doc);
    ends = slice_eq(c->drill.fault, SLICE("none"));
    if (!drill_is_word(c->drill.fault)) {
        call_refuse(c, 400, "invalid_request", "fault: expected one of: none " SPEC_FAULT_WORDS);
    } else if (scan_u64(c->drill.percent, 100, &ignored) != 0) {
        call_refuse(c, 400, "invalid_request", "percent: expected a whole number up to 100.");
    } else if (!ends && (scan_duration_ms(lasts, &c->drill.ms) != 0 || c->drill.ms == 0 ||
                         c->drill.ms > DRILL_MS_MAX)) {
        call_refuse(c, 400, "invalid_request", "for: expected a duration such as 60s, at most 1d.");
    } else {
        c->ops = arena_zalloc(&c->arena, sizeof *c->ops);
        c->n_ops = 1;
        c->ops[0] = (struct cmd_resource_op){
            .kind = KIND_PROVIDER, .name = provider, .expect_revision = -1};
        call_to_raft(c, drill_run, true);
    }
}

/* Says what a replay knows about each correction that a change of the compatibility level turns on
 * or off. One that is not listed here counts as not replayed, so none is judged by mistake. */
#include "base/jsonw.h"
#include "node/replay/replay_i.h"
#include "raft/state/levels/fsm_compatibility.h"

static const struct correction_scope {
    bool is_replayed;  /* The replay asks the same view as live requests do. */
    bool is_elsewhere; /* It cannot refuse, move or reprice a request. */
    const char *field; /* It does nothing unless some resource has this field. */
} correction_scopes[CORRECTION_N_] = {
    [CORRECTION_MODEL_IDENTITY] = {.is_replayed = true},
    [CORRECTION_ONE_USER] = {.is_replayed = true},
    [CORRECTION_UNPAYABLE_REQUESTS] = {.is_replayed = true},
    [CORRECTION_TEAM_BUDGET_EVENTS] = {.is_elsewhere = true},
    [CORRECTION_CONTENT_RETENTION] = {.is_elsewhere = true},
    [CORRECTION_REPORTING_ZONE] = {.is_elsewhere = true},
    [CORRECTION_BUSY_HOURS] = {.is_elsewhere = true},
    [CORRECTION_SDK_VALUES] = {.is_elsewhere = true},
    [CORRECTION_INCIDENT_EVENTS] = {.is_elsewhere = true},
    [CORRECTION_LOST_NODES] = {.is_elsewhere = true},
    [CORRECTION_ERASED_USAGE] = {.is_elsewhere = true},
    [CORRECTION_TEAM_RIGHTS] = {.is_elsewhere = true},
    [CORRECTION_UNKNOWN_MODEL_IDS] = {.is_elsewhere = true},
    [CORRECTION_IMPORT_DIFFERENCES] = {.is_elsewhere = true},
    [CORRECTION_MANY_EACH] = {.field = "each"},
    [CORRECTION_SPARED_KEYS] = {.field = "revoke_all"},
    [CORRECTION_UNPROVISIONED_CHILD_KEYS] = {.field = "require_provisioning"},
    [CORRECTION_SIDE_CALL_LABELS] = {.field = "require_targets"},
    [CORRECTION_COUNTED_USERS] = {.field = "require"},
    [CORRECTION_TOKEN_IDS] = {.field = "uninspectable_files"},
    [CORRECTION_OWN_TOKENS] = {.field = "byok"},
};

static bool corrections_has_field(struct slice spec, const char *field)
{
    yyjson_doc *doc = NULL;
    bool has;

    if (slice_search(spec, slice_str(field)) < spec.n) { /* Parsing every key would be slow. */
        (void)json_parse_raw_numbers(spec, &doc, NULL);
    }
    has = yyjson_obj_get(yyjson_doc_get_root(doc), field) != NULL;
    yyjson_doc_free(doc);
    return has;
}

static bool corrections_find_field(const struct fsm *f, const char *field)
{
    for (enum kind k = 0; k < KIND_N_; k++) {
        for (struct resource r = {0}; fsm_next(f, k, &r);) {
            if (corrections_has_field(r.spec, field)) {
                return true;
            }
        }
    }
    return false;
}

void replay_find_corrections(struct replay *r)
{
    const int64_t was = fsm_compatibility(r->cfg.present), is = fsm_compatibility(r->cfg.proposed);
    struct buf out;
    struct jsonw w;

    buf_init(&out, SIZE_MAX / 2);
    jsonw_init(&w, &out);
    jsonw_arr(&w);
    for (enum compatibility_correction c = 0; c < CORRECTION_N_; c++) {
        const struct correction_scope *s = &correction_scopes[c];
        const char *status = s->is_replayed ? "replayed" : "not_replayed";

        if (compatibility_has(was, c) == compatibility_has(is, c)) {
            continue;
        }
        if (s->is_elsewhere) {
            status = "outside_requests";
        } else if (s->field != NULL && !corrections_find_field(r->cfg.proposed, s->field)) {
            status = "unused";
        }
        jsonw_obj(&w);
        jsonw_kstr(&w, "status", status);
        jsonw_kbool(&w, "on", is > was);
        jsonw_kstr(&w, "message", compatibility_change(c));
        jsonw_obj_end(&w);
    }
    jsonw_arr_end(&w);
    r->corrections = was != is ? arena_slice(&r->arena, buf_slice(&out)) : SLICE("");
    buf_deinit(&out);
}

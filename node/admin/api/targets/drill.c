/* POST providers/NAME/drill starts or ends fault injection. It patches the provider, so that every
 * node sees the drill and the audit log records it. The drill ends by the ledger's clock. */
#include <stdio.h>

#include "base/jsonw.h"
#include "node/admin/api/api_i.h"

#define DRILL_MS_MAX 86400000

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

void drill_post(struct call *c)
{
    const struct slice fault = call_member(c, "fault");
    struct slice patch = SLICE("{\"drill\":null}");
    uint64_t ms = 0, percent = 100;

    if (!drill_is_word(fault)) {
        call_error(c, 400, "invalid_request", "fault: expected one of: none " SPEC_FAULT_WORDS);
        return;
    }
    if (!slice_eq(fault, SLICE("none"))) {
        char until[CIVIL_TEXT_BYTES];
        struct jsonw_object o;

        if (scan_duration_ms(call_member(c, "for"), &ms) != 0 || ms == 0 || ms > DRILL_MS_MAX) {
            call_error(c, 400, "invalid_request",
                       "for: expected a duration such as 60s, at most 1d.");
            return;
        }
        (void)scan_u64(call_member(c, "percent"), 100, &percent);
        civil_text(fsm_now_ms(consensus_fsm(c->api->cfg.consensus)) + (int64_t)ms, until);
        jsonw_kobj(jsonw_begin(&o), "drill");
        jsonw_kslice(&o.w, "fault", fault);
        jsonw_ku64(&o.w, "percent", percent);
        jsonw_kstr(&o.w, "until", until);
        jsonw_obj_end(&o.w);
        patch = jsonw_finish(&o, &c->arena);
    } else {
        call_ignore(c, "for");
    }
    resources_patch_with(c, KIND_PROVIDER, patch);
}

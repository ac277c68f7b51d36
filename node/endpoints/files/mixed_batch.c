#include "node/endpoints/files/mixed_batch.h"

#include "base/text/split.h"
#include "node/endpoints/jobs/batch.h"
#include "node/endpoints/llm/passthrough.h"
#include "node/gov/view/models/view_identity.h"
#include "node/gov/view/view_rules.h"
#include "node/pipeline/request/record/covered.h"
#include "node/policy/guardrails/text.h"

static bool mixed_escapes(const struct call *call, const struct spec_object *input,
                          const struct spec_match *m)
{
    return !view_matches_model(call->req->view, m, call->req->caller.attribution.asked,
                               input->provider,
                               input->model.n > 0 ? input->model : slice_str(call->facts->model));
}

static void mixed_note(struct call *call, const struct spec_object *input, struct slice model,
                       enum kind kind)
{
    struct req *r = call->req;
    struct view_rules rules;

    (void)view_rules_find(r->view, r->caller.key, &r->caller.attribution, input->provider, model,
                          kind, &rules);
    for (size_t i = 0; i < rules.n; i++) {
        if (rules.v[i].owner == kind && mixed_escapes(call, input, &rules.v[i].of->spec.match)) {
            covered_note(r, kind, rules.v[i].of->name, COVERAGE_MIXED_BATCH);
        }
    }
}

static void mixed_note_guardrails(struct call *call, const struct spec_object *input,
                                  struct slice model)
{
    struct req *r = call->req;
    const struct view_way way = {input->provider, model, {model}, 1};
    struct guard_rules *found[GUARD_RULES_MAX];
    size_t n;

    (void)view_guards_on_way(r->view, r->caller.key, &r->caller.attribution, &way, found,
                             GUARD_RULES_MAX, &n);
    for (size_t i = 0; i < n; i++) {
        if (mixed_escapes(call, input, &guard_rules_spec(found[i])->match)) {
            covered_note(r, KIND_GUARDRAIL, guard_rules_name(found[i]), COVERAGE_MIXED_BATCH);
        }
    }
}

void mixed_batch_note(struct call *call, const struct spec_object *input)
{
    for (struct slice rest = batch_survey_of(input).models; rest.n > 0;) {
        const struct slice model = split_next(&rest, '\n');

        mixed_note_guardrails(call, input, model);
        mixed_note(call, input, model, KIND_BUDGET);
        mixed_note(call, input, model, KIND_LIMIT);
    }
}

#include "node/pipeline/attempt/prepare/parameters.h"

#include "base/check.h"
#include "base/jsonw.h"
#include "node/pipeline/attempt/attempt.h"
#include "node/policy/prompts/transform.h"
#include "node/policy/routing/route_terms.h"

/* Either of OpenAI's APIs may serve a target, and Responses has these fields inside objects. */
static const struct parameter_nested {
    const char *chat, *object, *member;
} parameters_nested[] = {{"reasoning_effort", "reasoning", "effort"},
                         {"verbosity", "text", "verbosity"}};

/* Returns the object of @settings that @n names, with @json as its member. */
static struct spec_member parameters_nest(struct attempt *a, struct body settings,
                                          const struct parameter_nested *n, struct slice json)
{
    const struct body object = body_get(settings, n->object);
    struct body_iter it;
    struct jsonw w;
    struct buf out;

    buf_init(&out, SIZE_MAX / 2);
    jsonw_init_obj(&w, &out);
    for (body_iter_init(&it, object); body_type(object) == BODY_OBJECT && body_next(&it);) {
        if (!slice_eq(it.key, slice_str(n->member))) {
            jsonw_key_raw(&w, body_text(it.name, BODY_WHOLE, &a->arena));
            jsonw_raw(&w, body_text(it.value, BODY_WHOLE, &a->arena));
        }
    }
    jsonw_kraw(&w, n->member, json);
    jsonw_obj_end(&w);
    json = arena_slice(&a->arena, buf_slice(&out));
    buf_deinit(&out);
    return (struct spec_member){slice_str(n->object), json};
}

static struct spec_member parameters_in_dialect(struct attempt *a, struct body settings,
                                                struct spec_member m)
{
    for (size_t i = 0; a->dialect == DIALECT_RESPONSES && i < ARRAY_LEN(parameters_nested); i++) {
        if (slice_eq(m.name, slice_str(parameters_nested[i].chat))) {
            return parameters_nest(a, settings, &parameters_nested[i], m.json);
        }
    }
    return m;
}

static enum step_result parameters_write(struct attempt *a)
{
    const struct spec_members *set = &a->candidate.target->spec->set;
    struct spec_member members[TRANSFORM_MAX];
    struct body_edit e;
    const struct slice settings = body_edit_begin(&e, attempt_body(a), BODY_SETTINGS);

    for (size_t i = 0; i < set->n; i++) {
        members[i] = parameters_in_dialect(a, body_of_text(settings), set->of[i]);
    }
    transform_body(&(struct spec_transform){.set = {members, set->n}}, a->dialect, true, settings,
                   &e.out);
    if (attempt_edit_end(a, &e, true) != STEP_NEXT) {
        /* The client's request was valid, so the fault is in this target's fields. */
        a->call->last_error.try_next = true;
        return STEP_REFUSED;
    }
    return STEP_NEXT;
}

bool attempt_sets_parameter(const struct attempt *a, const char *path)
{
    return body_is_given(route_parameter(&a->candidate, slice_of(path, strcspn(path, "."))));
}

static enum step_result parameters_run(struct attempt *a)
{
    if (route_variant_of(&a->candidate).n == 0) {
        return STEP_NEXT;
    }
    if (!(call_has_prompt(a->call) && call_generates_text(a->call)) &&
        a->api->output != CALL_OUTPUT_EMBEDDINGS) {
        record_why(a->req->record,
                   "The fields that the target sets do not apply to this endpoint.");
        return STEP_NEXT;
    }
    return attempt_borrow(a, parameters_write, NULL);
}

const struct attempt_step attempt_parameters_step = {"parameters", .run = parameters_run};

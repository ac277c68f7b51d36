/* Runs the steps of fitting, and holds the helpers that they share. */
#include "base/check.h"
#include "node/llm/translate/fit/fit_i.h"

/* The writer of a repair reports these under the client's names for them. */
static int fit_settings(struct fit *f)
{
    const size_t reported = strlen(f->c->ignored);
    int rv;

    if (fit_is_repair(f) && !(f->to->repairs & FIT_SETTINGS) && f->answer == NULL) {
        return 0;
    }
    (void)fit_reasoning(f);
    rv = fit_sampling(f);
    if (fit_is_repair(f)) {
        f->c->ignored[reported] = 0;
    }
    return rv;
}

/* Later steps depend on earlier ones: emulated output adds a tool, a forced tool can rule out
 * reasoning, and reasoning rules out sampling parameters. A step without a group converts between
 * APIs, so no repair needs it. */
static const struct fit_step {
    int (*run)(struct fit *f);
    unsigned groups;
} fit_steps[] = {
    {fit_safety, 0},
    {fit_search, 0},
    {fit_tool_choice, FIT_CHOICE | FIT_TOOL_TYPES},
    {fit_cache_places, FIT_HISTORY},
    {fit_billing_line, 0},
    {fit_pair_calls, FIT_HISTORY | FIT_CALL_IDS | FIT_TOOLS | FIT_TOOL_TYPES | FIT_OUTPUT},
    {fit_order, FIT_HISTORY},
    {fit_media, FIT_MEDIA},
    {fit_fill_turns, FIT_HISTORY},
    {fit_output, FIT_OUTPUT},
    {fit_tool_schemas, FIT_TOOLS | FIT_TOOL_TYPES | FIT_OUTPUT},
    {fit_settings, FIT_SETTINGS | FIT_OUTPUT},
    {fit_stops, FIT_STOPS},
    {fit_phases, 0},
    {fit_signatures, FIT_CALL_REASONING},
    {fit_user, FIT_SETTINGS},
    {fit_names, FIT_TOOLS | FIT_TOOL_TYPES | FIT_OUTPUT},
    {fit_forced_output, FIT_CHOICE | FIT_TOOL_TYPES},
    {fit_cache_marks, FIT_MARKS},
    {fit_billing, 0},
};

int fit_request(struct conv *c, enum dialect client, const struct translate_target *to,
                struct fit_result *ret)
{
    struct fit f = {.c = c,
                    .client = client,
                    .dialect = to->dialect,
                    .to = to,
                    .p = to->profile,
                    .result = ret};
    int rv = 0;

    *ret = (struct fit_result){0};
    for (size_t i = 0; i < ARRAY_LEN(fit_steps) && rv == 0; i++) {
        if (c->origin == NULL || (to->repairs & fit_steps[i].groups)) {
            rv = fit_steps[i].run(&f);
        }
    }
    return rv;
}

struct conv_part *fit_insert_text(struct fit *f, struct conv_part **at, struct slice text)
{
    struct conv_part *p = arena_zalloc(f->c->arena, sizeof *p);

    p->kind = CONV_TEXT;
    p->text = text;
    p->next = *at;
    *at = p;
    return p;
}

struct conv_part **fit_end_of(struct conv_part **parts)
{
    while (*parts != NULL) {
        parts = &(*parts)->next;
    }
    return parts;
}

bool fit_has_part(const struct conv_turn *t, enum conv_kind kind)
{
    const struct conv_part *p = t->parts;

    while (p != NULL && p->kind != kind) {
        p = p->next;
    }
    return p != NULL;
}

void fit_report_member(struct fit *f, const char *member)
{
    char name[64];

    (void)snprintf(name, sizeof name, "%s.%s", f->c->turns_name, member);
    conv_ignore(f->c, name);
}

yyjson_val *fit_parse(struct fit *f, const char *json)
{
    return conv_parse(f->c, slice_str(json));
}

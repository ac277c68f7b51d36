/* Writes reasoning controls into the fields that a provider has of its own. The profile names them
 * by paths, which may share an object. */
#include "base/text/split.h"
#include "node/llm/translate/core/format.h"

/* The profile has checked that @word needs no escaping. */
static struct slice reasoning_json(struct arena *a, struct slice word)
{
    int64_t number;

    if (slice_eq(word, SLICE("true")) || slice_eq(word, SLICE("false"))) {
        return word;
    }
    if (scan_i64(word, INT32_MIN, INT32_MAX, &number) == 0) {
        return slice_str(arena_printf(a, "%lld", (long long)number));
    }
    return slice_str(arena_printf(a, "\"%.*s\"", SLICE_FMT(word)));
}

static struct reasoning_field reasoning_member(struct arena *a, struct slice member)
{
    const struct slice path = split_next(&member, '=');

    return (struct reasoning_field){path, reasoning_json(a, member)};
}

size_t reasoning_fields(const struct conv *c, const struct model_profile *p,
                        struct reasoning_field ret[REASONING_FIELDS_MAX])
{
    size_t n = 0;

    if (c->effort == CONV_EFFORT_NONE && p->reasoning_off.n > 0) {
        ret[0] = reasoning_member(c->arena, p->reasoning_off);
        return 1;
    }
    if (c->effort != CONV_EFFORT_UNSET) {
        ret[n++] = (struct reasoning_field){
            p->effort_field.n > 0 ? p->effort_field : SLICE("reasoning_effort"),
            reasoning_json(c->arena, slice_str(conv_effort_name(c->effort)))};
    }
    if (c->thinking > 0 && p->budget_field.n > 0) {
        ret[n++] = (struct reasoning_field){p->budget_field,
                                            slice_str(arena_u64(c->arena, (uint64_t)c->thinking))};
    }
    if (p->reasoning_on.n > 0 &&
        (c->effort > CONV_EFFORT_NONE || c->thinking > 0 || c->thinking_auto)) {
        ret[n++] = reasoning_member(c->arena, p->reasoning_on);
    }
    return n;
}

/* Of two fields that contradict each other, the first is written. */
static void reasoning_write_members(struct arena *a, struct jsonw *w,
                                    const struct reasoning_field *fields, size_t n)
{
    bool written[REASONING_FIELDS_MAX] = {false};

    for (size_t i = 0; i < n; i++) {
        struct reasoning_field inner[REASONING_FIELDS_MAX];
        struct slice rest = fields[i].path;
        const struct slice name = split_next(&rest, '.');
        size_t n_inner = 0;
        if (written[i]) {
            continue;
        }
        for (size_t k = i; k < n; k++) {
            struct reasoning_field other = fields[k];
            if (slice_eq(split_next(&other.path, '.'), name)) {
                written[k] = true;
                inner[n_inner] = other;
                n_inner += other.path.n > 0;
            }
        }
        jsonw_key(w, arena_strdup(a, name));
        if (rest.n == 0) {
            jsonw_raw(w, fields[i].json);
            continue;
        }
        jsonw_obj(w);
        reasoning_write_members(a, w, inner, n_inner);
        jsonw_obj_end(w);
    }
}

void reasoning_write_fields(const struct conv *c, const struct model_profile *p, struct jsonw *w)
{
    struct reasoning_field fields[REASONING_FIELDS_MAX];

    reasoning_write_members(c->arena, w, fields, reasoning_fields(c, p, fields));
}

#include "base/spec/exceptions.h"

#include <string.h>

#include "base/spec/order.h"

yyjson_mut_val *exceptions_apply(yyjson_mut_doc *doc, yyjson_val *spec, struct slice team)
{
    yyjson_val *patch = yyjson_obj_getn(yyjson_obj_get(spec, EXCEPTIONS), team.p, team.n);
    yyjson_mut_val *merged = order_merge(doc, spec, patch);

    (void)yyjson_mut_obj_remove_key(merged, EXCEPTIONS);
    return merged;
}

/* The rest is read from the parent wherever its values are handled together. */
static bool exceptions_may_differ(struct slice field)
{
    return field_is_word("limit grants rollover borrow alerts concurrency queue", field) ||
           (slice_search(field, SLICE("_per_")) < field.n &&
            !slice_starts(field, SLICE("overdraft")));
}

static void exceptions_read_one(struct field_reader *r, const struct field_at *at,
                                yyjson_val *patch)
{
    yyjson_val *key, *value;
    size_t i, n;

    if (yyjson_obj_size(patch) == 0) {
        field_fail(r, at, "expected the fields that differ for this team, such as {limit: 5000}");
    }
    yyjson_obj_foreach(patch, i, n, key, value)
    {
        const struct field_at here = {at, yyjson_get_str(key), 0};

        if (!exceptions_may_differ(json_slice(key))) {
            field_fail(r, &here,
                       "cannot differ between teams; an exception sets a budget's limit, grants, "
                       "rollover, borrow or alerts, or a rate limit's rates or queue");
        } else if (yyjson_equals_str(key, "borrow") && yyjson_obj_get(value, "from") != NULL) {
            field_fail(r, &here, "all teams of a budget borrow from one pool; set only max here");
        } else if (field_is_word("rollover borrow", json_slice(key)) &&
                   (yyjson_is_false(value) ||
                    slice_eq(field_text(yyjson_obj_get(value, "max")), SLICE("0")))) {
            field_fail(r, &here, "to turn it off for this team, write `%s: null`", here.name);
        }
    }
}

void exceptions_read(struct field_reader *r, const struct field_at *at, const struct field *f,
                     yyjson_val *v, void *to)
{
    yyjson_val *team, *patch;
    struct errmsg why;
    struct buf names;
    size_t i, n;

    if (!yyjson_is_obj(v) || yyjson_obj_size(v) > FIELD_SEVERAL_MAX) {
        field_refuse(r, at, f, v);
        return;
    }
    buf_init(&names, SPEC_BYTES_MAX);
    yyjson_obj_foreach(v, i, n, team, patch)
    {
        const struct field_at here = {at, yyjson_get_str(team), 0};

        if (spec_check_name(KIND_TEAM, json_slice(team), &why) != 0) {
            field_fail(r, &here, "expected the name of a team");
        }
        exceptions_read_one(r, &here, patch);
        buf_printf(&names, "%s%s", i > 0 ? "," : "", here.name);
    }
    *(struct slice *)(void *)((char *)to + f->at) = arena_slice(r->arena, buf_slice(&names));
    buf_deinit(&names);
}

void exceptions_check(struct field_reader *r, const struct field_at *at,
                      const struct field_table *t, yyjson_val *spec, void *to, size_t size)
{
    const struct field_at all = {at, EXCEPTIONS, 0};
    yyjson_val *team, *patch;
    size_t i, n;

    yyjson_obj_foreach(yyjson_obj_get(spec, EXCEPTIONS), i, n, team, patch)
    {
        yyjson_mut_doc *edited = yyjson_mut_doc_new(NULL);
        yyjson_doc *merged =
            yyjson_mut_val_imut_copy(exceptions_apply(edited, spec, json_slice(team)), NULL);

        (void)patch;
        field_read(r, &(struct field_at){&all, yyjson_get_str(team), 0}, t,
                   yyjson_doc_get_root(merged), memset(to, 0, size));
        yyjson_doc_free(merged);
        yyjson_mut_doc_free(edited);
    }
}

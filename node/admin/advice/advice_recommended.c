/* Reports which recommended settings the new resources of a change lack. That is no warning,
 * because the defaults work as they are documented. */
#include "base/jsonw.h"
#include "base/spec/convert/recommended.h"
#include "node/admin/advice/advice_i.h"

static bool advice_is_new_without(const struct fsm *before, const struct cmd_resource_op *op,
                                  const struct recommended *r)
{
    yyjson_doc *doc = NULL;
    const bool lacks = op->kind == r->kind && !op->is_delete &&
                       !fsm_get(before, op->kind, op->name, NULL) &&
                       json_parse_raw_numbers(op->spec, &doc, NULL) == 0 &&
                       recommended_is_missing(r, yyjson_doc_get_root(doc), (int)fsm_level(before));

    yyjson_doc_free(doc);
    return lacks;
}

struct slice advice_recommended(const struct fsm *before, const struct advice_change *c,
                                struct arena *arena)
{
    const struct recommended *r;
    struct jsonw_object o;
    struct jsonw *w = jsonw_begin(&o);
    struct slice member;
    bool has_any = false;

    jsonw_karr(w, "recommended");
    for (size_t i = 0; (r = recommended_at(i)) != NULL; i++) {
        struct slice first = SLICE("");
        uint64_t count = 0;

        if (r->replaced_at != 0 && r->replaced_at <= (int)fsm_level(before)) {
            continue;
        }
        for (size_t k = 0; k < c->n; k++) {
            if (advice_is_new_without(before, &c->ops[k], r) && count++ == 0) {
                first = c->ops[k].name;
            }
        }
        if (count > 0) {
            has_any = true;
            jsonw_obj(w);
            recommended_write(r, w);
            jsonw_kslice(w, "first", first);
            jsonw_ku64(w, "count", count);
            jsonw_obj_end(w);
        }
    }
    jsonw_arr_end(w);
    member = jsonw_finish_members(&o, arena);
    return has_any ? member : SLICE("");
}

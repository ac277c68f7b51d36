/* Writes a filter as a tree. */
#include "base/jsonw.h"
#include "node/telemetry/model/predicate.h"

static void write_term(const struct predicate *p, struct jsonw *w)
{
    const struct operand *o = &p->operand;

    jsonw_kslice(w, "field", o->field->tag == QUERY_TAG_model ? SLICE("model") : o->name);
    jsonw_kstr(w, "op", p->written.op);
    if (p->op == PREDICATE_EXISTS) {
        return;
    }
    jsonw_karr(w, "value");
    for (const struct value *v = p->written.v; v < p->written.v + p->written.n; v++) {
        if (v->type == VALUE_NUMBER) {
            jsonw_raw(w, v->text);
        } else {
            jsonw_slice(w, v->text);
        }
    }
    jsonw_arr_end(w);
}

void predicate_write(const struct predicate *p, struct jsonw *w)
{
    static const char *const names[] = {"and", "or", "not", "any"};

    jsonw_obj(w);
    if (p->op > PREDICATE_ANY) {
        write_term(p, w);
    } else if (p->op > PREDICATE_OR) {
        jsonw_key(w, names[p->op]);
        predicate_write(p->first, w);
    } else {
        jsonw_karr(w, names[p->op]);
        for (const struct predicate *c = p->first; c != NULL; c = c->next) {
            predicate_write(c, w);
        }
        jsonw_arr_end(w);
    }
    jsonw_obj_end(w);
}

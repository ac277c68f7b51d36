#include "node/admin/self/scope.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/clock.h"

size_t self_scope_terms(const struct self_caller *who, struct spec_kv ret[SELF_SCOPE_TERMS])
{
    size_t n = 0;

    if (who->key.n > 0) { /* Another team may have had a key of this name. */
        ret[n++] = (struct spec_kv){SLICE("key"), who->key};
        ret[n++] = (struct spec_kv){SLICE("team"), who->team};
    }
    if (who->key.n == 0 || who->is_personal) {
        ret[n++] = (struct spec_kv){SLICE("user"), who->user};
    }
    return n;
}

static void scope_write(const struct self_caller *who, struct jsonw *w)
{
    struct spec_kv terms[SELF_SCOPE_TERMS];
    const size_t n = self_scope_terms(who, terms);

    for (const struct spec_kv *t = terms; t < terms + n; t++) {
        jsonw_obj(w);
        jsonw_kslice(w, "field", t->key);
        jsonw_kstr(w, "op", "in");
        jsonw_key(w, "value");
        jsonw_arr(w);
        jsonw_slice(w, t->value);
        if (who->counted.n > 0 && slice_eq(t->key, SLICE("user"))) {
            jsonw_slice(w, who->counted);
        }
        /* Records keep the name that the person had at the time. */
        for (size_t i = 0; i < who->n_aliases && slice_eq(t->key, SLICE("user")); i++) {
            jsonw_slice(w, who->aliases[i]);
        }
        jsonw_arr_end(w);
        jsonw_obj_end(w);
    }
    if (who->since_ms > 0) {
        char since[CIVIL_TEXT_BYTES + sizeof ".000"];

        civil_text(who->since_ms, since);
        (void)snprintf(since + strlen(since) - 1, sizeof ".000Z", ".%03uZ",
                       (unsigned)((uint64_t)who->since_ms % 1000));
        jsonw_obj(w);
        jsonw_kstr(w, "field", "start");
        jsonw_kstr(w, "op", "gte");
        jsonw_kstr(w, "value", since);
        jsonw_obj_end(w);
    }
}

static void scope_copy(struct jsonw *w, yyjson_val *v)
{
    size_t n = 0;
    char *text = yyjson_val_write(v, 0, &n);

    jsonw_raw(w, text != NULL ? slice_of(text, n) : SLICE("false"));
    free(text);
}

/* The parser has refused repeated members, so none can replace the filter. */
static void scope_rewrite(const struct self_caller *who, yyjson_val *root, struct jsonw *w)
{
    yyjson_val *filter = yyjson_obj_get(root, "filter"), *from = yyjson_obj_get(root, "from");
    yyjson_val *name, *value;
    size_t i, n;

    jsonw_obj(w);
    jsonw_key(w, "filter");
    jsonw_arr(w);
    scope_write(who, w);
    if (filter != NULL && !yyjson_is_null(filter)) {
        scope_copy(w, filter);
    }
    jsonw_arr_end(w);
    if (from == NULL || yyjson_is_null(from)) {
        jsonw_kstr(w, "from", "requests");
    }
    yyjson_obj_foreach(root, i, n, name, value)
    {
        if (value != filter && (value != from || !yyjson_is_null(from))) {
            jsonw_key_slice(w, json_slice(name));
            scope_copy(w, value);
        }
    }
    jsonw_obj_end(w);
}

int self_scope_apply(const struct self_caller *who, struct buf *json, struct errmsg *err)
{
    yyjson_doc *doc = NULL;
    struct jsonw w;

    if (json_parse_raw_numbers(json->n > 0 ? buf_slice(json) : SLICE("{}"), &doc, err) != 0) {
        return Q_EINVAL;
    }
    if (!yyjson_is_obj(yyjson_doc_get_root(doc))) {
        yyjson_doc_free(doc);
        errmsg_set(err, "A query is a JSON object.");
        return Q_EINVAL;
    }
    buf_clear(json);
    jsonw_init(&w, json);
    scope_rewrite(who, yyjson_doc_get_root(doc), &w);
    yyjson_doc_free(doc);
    return 0;
}

bool self_scope_allows(const struct statement *s)
{
    return s->source == FROM_REQUESTS && !s->with_spans && !s->with_scores &&
           !s->needs.needs_scores && !s->needs.needs_trace && s->needs.n_anys == 0 &&
           (s->needs.tags & QUERY_BIT(client_ip)) == 0;
}

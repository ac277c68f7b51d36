/* The text of a resource, checked as a whole and written as it is stored. */
#include "base/spec/spec.h"

#include <ctype.h>

#include "base/check.h"
#include "base/mem.h"

#define SPEC_LEVEL_EMAIL 3 /* Below it users are named as teams are, */
#define SPEC_LEVEL_ROUTE 6 /* and routes too; from then on as models may be. */

#define SPEC_OLD_TARGETS 32 /* Members below ROUTE_LEVEL refuse a route with more. */

/* --- names --- */

static bool spec_name_char(char c, enum kind kind)
{
    bool plain = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
                 c == '.' || c == '_' || c == '-';

    bool is_model = kind == KIND_MODEL || kind == KIND_ROUTE;

    return plain || ((is_model || kind == KIND_USER) && (c == '@' || c == '+')) ||
           (is_model && (c == '/' || c == ':'));
}

static bool spec_name_reserved(struct slice name)
{
    static const char *const reserved[] = {"v1",      "v1beta", "healthz", "readyz",
                                           "metrics", "ui",     "admin"};

    for (size_t i = 0; i < ARRAY_LEN(reserved); i++) {
        if (slice_eq(name, slice_str(reserved[i]))) {
            return true;
        }
    }
    return false;
}

/* What follows the slash of a child is a value, made fit for a name by the state machine. */
static struct slice spec_name_own(enum kind kind, struct slice name)
{
    bool may = kind == KIND_BUDGET || kind == KIND_LIMIT;

    return may && spec_is_child(name) ? slice_of(name.p, slice_find(name, '/')) : name;
}

int spec_check_name(enum kind kind, struct slice name, struct errmsg *err)
{
    size_t slash = slice_find(name, '/');

    if (name.n == 0 || name.n > NAME_BYTES_MAX) {
        errmsg_set(err, "name: expected 1 to %d characters", NAME_BYTES_MAX);
        return Q_EINVAL;
    }
    for (size_t i = 0; i < spec_name_own(kind, name).n; i++) {
        if (!spec_name_char(name.p[i], kind)) {
            errmsg_set(err, "name: expected letters, digits, '.', '_' and '-' only%s",
                       kind == KIND_MODEL   ? ", after provider/ also '/', ':', '@' and '+'"
                       : kind == KIND_ROUTE ? ", '/', ':', '@' and '+'"
                       : kind == KIND_USER  ? ", '@' and '+'"
                                            : "");
            return Q_EINVAL;
        }
    }
    if (slice_eq(name, SLICE(".")) || slice_eq(name, SLICE(".."))) {
        errmsg_set(err, "name: \".\" and \"..\" cannot be part of a path");
        return Q_EINVAL;
    }
    if (kind == KIND_PROVIDER && spec_name_reserved(name)) {
        errmsg_set(err, "name: \"%.*s\" is a path of the gateway itself", SLICE_FMT(name));
        return Q_EINVAL;
    }
    if (kind == KIND_MODEL && (slash == 0 || slash + 1 >= name.n)) {
        errmsg_set(err, "name: expected provider/model");
        return Q_EINVAL;
    }
    return 0;
}

/* --- all of it --- */

static int spec_parse_as(bool is_new, enum kind kind, struct slice name, struct slice json,
                         struct arena *arena, struct spec *ret, struct errmsg *err)
{
    static const struct field_at top = {NULL, "spec", 0};
    struct field_reader r = {.arena = arena, .err = err, .is_new = is_new, .name = name};
    struct spec s = {.kind = kind};
    yyjson_doc *doc;

    if (json.n > SPEC_BYTES_MAX) {
        errmsg_set(err, "spec: %zu bytes; at most %u", json.n, SPEC_BYTES_MAX);
        return Q_EINVAL;
    }
    if (spec_check_name(kind, name, err) != 0) {
        return Q_EINVAL;
    }
    if (is_new && (kind == KIND_BUDGET || kind == KIND_LIMIT) && spec_is_child(name)) {
        errmsg_set(err, "name: \"%.*s\" is what the one with `each` makes: change that",
                   SLICE_FMT(name));
        return Q_EINVAL;
    }
    if (json_parse_raw_numbers(json, &doc, err) != 0) {
        errmsg_wrap(err, "spec");
        return Q_EINVAL;
    }
    /* All members of the union begin where the first does. */
    field_read(&r, &top, kind_table(kind), yyjson_doc_get_root(doc),
               (char *)&s + offsetof(struct spec, provider));
    yyjson_doc_free(doc);
    if (r.rv == 0) {
        *ret = s;
    }
    return r.rv;
}

int spec_parse(enum kind kind, struct slice name, struct slice json, struct arena *arena,
               struct spec *ret, struct errmsg *err)
{
    return spec_parse_as(false, kind, name, json, arena, ret, err);
}

int spec_parse_new(enum kind kind, struct slice name, struct slice json, struct arena *arena,
                   struct spec *ret, struct errmsg *err)
{
    return spec_parse_as(true, kind, name, json, arena, ret, err);
}

int spec_check_level(enum kind kind, struct slice name, struct slice json, int level,
                     struct errmsg *err)
{
    static const struct field_at top = {NULL, "spec", 0};
    struct field_reader r = {.err = err, .is_new = true, .name = name};
    yyjson_doc *doc;

    if (kind == KIND_USER && level < SPEC_LEVEL_EMAIL &&
        (slice_find(name, '@') < name.n || slice_find(name, '+') < name.n)) {
        errmsg_set(err, "name: an e-mail address only once all nodes run this version");
        return Q_EINVAL;
    }
    if (kind == KIND_ROUTE && level < SPEC_LEVEL_ROUTE && spec_check_name(KIND_TEAM, name, err)) {
        errmsg_set(err, "name: '/', ':', '@' and '+' only once all nodes run this version");
        return Q_EINVAL;
    }
    if (json_parse_raw_numbers(json, &doc, err) != 0) {
        return Q_EINVAL;
    }
    field_check_level(&r, &top, kind_table(kind), yyjson_doc_get_root(doc), level);
    if (kind == KIND_ROUTE && level < ROUTE_LEVEL &&
        yyjson_arr_size(yyjson_obj_get(yyjson_doc_get_root(doc), "targets")) > SPEC_OLD_TARGETS) {
        errmsg_set(err, "spec.targets: over %d only once all nodes run this version",
                   SPEC_OLD_TARGETS);
        r.rv = Q_EINVAL;
    }
    yyjson_doc_free(doc);
    return r.rv;
}

bool spec_match_is_bound(const struct spec_match *m)
{
    return m->key.n + m->team.n + m->org.n > 0 && m->session.n + m->user.n + m->n_tags == 0;
}

/* --- writing --- */

void spec_pair_insert(struct spec_pair *pairs, size_t n, struct spec_pair p)
{
    size_t at = n;

    for (; at > 0 && slice_cmp(pairs[at - 1].key, p.key) > 0; at--) {
        pairs[at] = pairs[at - 1];
    }
    pairs[at] = p;
}

static void spec_write_obj(struct jsonw *w, yyjson_val *v)
{
    struct spec_pair *pairs = mem_alloc((yyjson_obj_size(v) + 1) * sizeof *pairs);
    yyjson_val *key, *value;
    size_t i, n;

    yyjson_obj_foreach(v, i, n, key, value)
    {
        spec_pair_insert(pairs, i, (struct spec_pair){json_slice(key), value});
    }
    jsonw_obj(w);
    for (i = 0; i < n; i++) {
        jsonw_key_slice(w, pairs[i].key);
        spec_write(w, pairs[i].value);
    }
    jsonw_obj_end(w);
    mem_free(pairs);
}

/* Depth is at most SPEC_WRITE_DEPTH_MAX, see spec_shallow(). */
void spec_write(struct jsonw *w, yyjson_val *v)
{
    yyjson_val *item;
    size_t i, n;

    if (yyjson_is_obj(v)) {
        spec_write_obj(w, v);
    } else if (yyjson_is_arr(v)) {
        jsonw_arr(w);
        yyjson_arr_foreach(v, i, n, item)
        {
            spec_write(w, item);
        }
        jsonw_arr_end(w);
    } else if (yyjson_is_str(v)) {
        jsonw_slice(w, json_slice(v));
    } else if (yyjson_is_raw(v)) {
        jsonw_raw(w, slice_of(yyjson_get_raw(v), yyjson_get_len(v)));
    } else if (yyjson_is_bool(v)) {
        jsonw_bool(w, yyjson_get_bool(v));
    } else {
        jsonw_null(w);
    }
}

#define SPEC_WRITE_KEYS_MAX 1024

bool spec_shallow(yyjson_val *v, unsigned depth)
{
    yyjson_val *key, *item;
    size_t i, n;
    bool ok = depth <= SPEC_WRITE_DEPTH_MAX;

    if (ok && yyjson_is_obj(v)) {
        ok = yyjson_obj_size(v) <= SPEC_WRITE_KEYS_MAX;
        yyjson_obj_foreach(v, i, n, key, item)
        {
            ok = ok && spec_shallow(item, depth + 1);
        }
    } else if (ok && yyjson_is_arr(v)) {
        yyjson_arr_foreach(v, i, n, item)
        {
            ok = ok && spec_shallow(item, depth + 1);
        }
    }
    return ok;
}

/* --- objects, as nodes write them: by their table, without what is 0 or empty --- */

bool spec_object_is_id(struct slice id)
{
    for (size_t i = 0; i < id.n; i++) {
        if (!isalnum((unsigned char)id.p[i]) && (i == 0 || (id.p[i] != '-' && id.p[i] != '_'))) {
            return false;
        }
    }
    return id.n > 0 && id.n <= NAME_BYTES_MAX;
}

static bool object_has(const struct field *f, const char *from)
{
    const void *member = from + f->at;
    bool any = false;

    if (f->type != FIELD_OBJECT) {
        return f->type == FIELD_TEXT   ? ((const struct slice *)member)->n > 0
               : f->type == FIELD_BOOL ? *(const bool *)member
               : f->type == FIELD_WORD ? *(const int *)member != 0
                                       : *(const int64_t *)member != 0;
    }
    for (size_t i = 0; i < f->table->n; i++) {
        any = any || object_has(&f->table->rows[i], member);
    }
    return any;
}

static void object_scalar(struct jsonw *w, const struct field *f, const void *member)
{
    char text[AMOUNT_TEXT_BYTES];

    if (f->type == FIELD_TEXT) {
        jsonw_slice(w, *(const struct slice *)member);
    } else if (f->type == FIELD_BOOL) {
        jsonw_bool(w, true);
    } else if (f->type == FIELD_WORD) {
        struct slice words = slice_str(f->values);
        for (int i = 0; i < *(const int *)member; i++) {
            (void)scan_word(&words);
        }
        jsonw_slice(w, scan_word(&words));
    } else {
        jsonw_raw(w, slice_str(amount_text(*(const int64_t *)member, f->decimals, text)));
    }
}

/* Keys in order, as the admin API stores them: an export that is applied again changes nothing. */
static void object_fields(struct jsonw *w, const struct field_table *t, const char *from)
{
    const char *last = "";

    jsonw_obj(w);
    for (;;) {
        const struct field *next = NULL;
        for (const struct field *f = t->rows; f < t->rows + t->n; f++) {
            if (strcmp(f->name, last) > 0 && (next == NULL || strcmp(f->name, next->name) < 0) &&
                object_has(f, from)) {
                next = f;
            }
        }
        if (next == NULL) {
            break;
        }
        last = next->name;
        jsonw_key(w, last);
        if (next->type == FIELD_OBJECT) {
            object_fields(w, next->table, from + next->at);
        } else {
            object_scalar(w, next, from + next->at);
        }
    }
    jsonw_obj_end(w);
}

struct slice spec_object_text(const struct spec_object *o, struct arena *a)
{
    struct slice text;
    struct buf out;
    struct jsonw w;

    buf_init(&out, SPEC_BYTES_MAX);
    jsonw_init(&w, &out);
    object_fields(&w, kind_table(KIND_OBJECT), (const char *)o);
    text = arena_slice(a, buf_slice(&out));
    buf_deinit(&out);
    return text;
}

#include "node/admin/scim/user.h"

#include "base/text/split.h"

static size_t user_room(enum scim_attribute a)
{
    return a == SCIM_EMAILS ? SCIM_EMAILS_MAX : 1;
}

static bool user_shows(const struct scim_value *v, unsigned hidden)
{
    for (int i = 0; i < SCIM_PARTS_MAX; i++) {
        if (v->parts[i].n > 0 && (hidden >> i & 1) == 0) {
            return true;
        }
    }
    return false;
}

yyjson_val *scim_member(yyjson_val *obj, const char *name)
{
    yyjson_val *key, *value;
    size_t i, n;

    yyjson_obj_foreach(obj, i, n, key, value)
    {
        if (slice_ieq(json_slice(key), slice_str(name))) {
            return value;
        }
    }
    return NULL;
}

/* --- changes --- */

static void user_fail(struct scim_user *u, const char *error, const char *where,
                      const char *expected)
{
    if (u->error == NULL) {
        u->error = error;
        u->detail = arena_printf(u->arena, "%.100s: expected %s.", where, expected);
    }
}

static bool user_is_null(yyjson_val *v)
{
    return v == NULL || yyjson_is_null(v);
}

/* Entra ID sends booleans as "True" and "False". */
static void user_set_text(struct scim_user *u, enum scim_attribute a, int part, struct slice text,
                          struct scim_value *to)
{
    const bool is_true = slice_ieq(text, SLICE("true"));

    if (!scim_is_boolean(a, part) && text.n > SCIM_VALUE_BYTES_MAX) {
        user_fail(u, "invalidValue", scim_definitions[a].name, "at most 256 bytes");
    } else if (!scim_is_boolean(a, part)) {
        to->parts[part] = arena_slice(u->arena, text);
    } else if (!is_true && !slice_ieq(text, SLICE("false"))) {
        user_fail(u, "invalidValue", scim_definitions[a].name, "true or false");
    } else {
        for (size_t i = 0; is_true && i < user_room(a); i++) { /* Only one address is primary. */
            struct slice *other = &u->values[a + i].parts[part];
            *other = other->n > 0 ? SLICE("false") : *other;
        }
        to->parts[part] = is_true ? SLICE("true") : SLICE("false");
        u->deactivates = a == SCIM_ACTIVE ? !is_true : u->deactivates;
    }
}

static void user_set_part(struct scim_user *u, enum scim_attribute a, int part, yyjson_val *v,
                          struct scim_value *to)
{
    if (user_is_null(v)) {
        to->parts[part] = SLICE("");
    } else if (yyjson_is_bool(v) && scim_is_boolean(a, part)) {
        user_set_text(u, a, part, yyjson_is_true(v) ? SLICE("true") : SLICE("false"), to);
    } else if (yyjson_is_str(v) || scim_is_boolean(a, part)) {
        user_set_text(u, a, part, json_slice(v), to);
    } else {
        user_fail(u, "invalidValue", scim_definitions[a].name, "a string");
    }
}

static void user_set_value(struct scim_user *u, const struct scim_path *p, yyjson_val *v,
                           struct scim_value *to)
{
    const struct scim_definition *d = &scim_definitions[p->attribute];

    if (p->part >= 0 || !scim_is_complex(p->attribute)) {
        user_set_part(u, p->attribute, p->part >= 0 ? p->part : 0, v, to);
    } else if (user_is_null(v)) {
        memset(to, 0, sizeof *to);
    } else if (!yyjson_is_obj(v)) {
        user_fail(u, "invalidValue", d->name, "an object");
    } else {
        for (int part = 0; d->parts[part] != NULL; part++) {
            yyjson_val *given = scim_member(v, d->parts[part]);
            if (given != NULL) {
                user_set_part(u, p->attribute, part, given, to);
            }
        }
    }
}

/* Sets the addresses that @p selects. If there is none, Entra ID expects one to be added. */
static void user_set_emails(struct scim_user *u, const struct scim_path *p, yyjson_val *v)
{
    struct scim_value *const emails = &u->values[SCIM_EMAILS], *unused = NULL;
    bool is_done = user_is_null(v);

    for (struct scim_value *e = emails; e < emails + SCIM_EMAILS_MAX; e++) {
        if (!user_shows(e, 0)) {
            unused = unused != NULL ? unused : e;
        } else if ((p->has_filter || p->part >= 0) && scim_path_selects(p, e)) {
            user_set_value(u, p, v, e);
            is_done = true;
        }
    }
    if (!is_done && unused == NULL) {
        user_fail(u, "invalidValue", "emails", "at most 10 addresses");
    } else if (!is_done) {
        for (int i = 0; i < SCIM_PARTS_MAX; i++) {
            if (p->where.parts[i].n > 0) {
                user_set_text(u, SCIM_EMAILS, i, p->where.parts[i], unused);
            }
        }
        user_set_value(u, p, v, unused);
    }
}

enum user_op { USER_ADD, USER_REPLACE, USER_REMOVE };

/* An address that is added twice is stored once. */
static void user_change_email(struct scim_user *u, enum user_op op, yyjson_val *email)
{
    struct scim_path same = {.attribute = SCIM_EMAILS, .part = -1};

    same.where.parts[SCIM_EMAIL_VALUE] = json_slice(scim_member(email, "value"));
    same.where.parts[SCIM_EMAIL_TYPE] = json_slice(scim_member(email, "type"));
    same.has_filter = op != USER_REPLACE && same.where.parts[SCIM_EMAIL_VALUE].n > 0;
    user_set_emails(u, &same, op == USER_REMOVE ? NULL : email);
}

static void user_change(struct scim_user *u, enum user_op op, const struct scim_path *p,
                        yyjson_val *v)
{
    yyjson_val *email;
    size_t i, n;

    if (p->attribute != SCIM_EMAILS) {
        user_set_value(u, p, op == USER_REMOVE ? NULL : v, &u->values[p->attribute]);
    } else if (p->has_filter || p->part >= 0) {
        user_set_emails(u, p, op == USER_REMOVE ? NULL : v);
    } else {
        if (op == USER_REPLACE || user_is_null(v)) {
            memset(&u->values[SCIM_EMAILS], 0, SCIM_EMAILS_MAX * sizeof *u->values);
        }
        if (!yyjson_is_arr(v)) {
            user_change_email(u, op, v);
        }
        yyjson_arr_foreach(v, i, n, email)
        {
            user_change_email(u, op, email);
        }
    }
}

/* Entra ID also uses paths as the names of members. */
static void user_change_all(struct scim_user *u, enum user_op op, yyjson_val *obj)
{
    yyjson_val *key, *value;
    struct scim_path p;
    size_t i, n;

    yyjson_obj_foreach(obj, i, n, key, value)
    {
        const int rv = scim_path_read(json_slice(key), u->arena, &p);
        if (rv == Q_EINVAL) {
            user_fail(u, "invalidSyntax", yyjson_get_str(key),
                      "an attribute of a user, or an extension's URN");
        } else if (rv == 0 && p.attribute != SCIM_ID) {
            user_change(u, op, &p, value);
        }
    }
}

static void user_operate(struct scim_user *u, yyjson_val *operation)
{
    const struct slice name = json_slice(scim_member(operation, "op"));
    const struct slice path = json_slice(scim_member(operation, "path"));
    yyjson_val *value = scim_member(operation, "value");
    enum user_op op = slice_ieq(name, SLICE("add")) ? USER_ADD : USER_REPLACE;
    struct scim_path p;
    const int rv = scim_path_read(path, u->arena, &p);

    op = slice_ieq(name, SLICE("remove")) ? USER_REMOVE : op;
    if (op == USER_REPLACE && !slice_ieq(name, SLICE("replace"))) {
        user_fail(u, "invalidSyntax", "op", "add, replace or remove");
    } else if (path.n == 0 && (op == USER_REMOVE || !yyjson_is_obj(value))) {
        user_fail(u, "noTarget", "Operations", "a path");
    } else if (path.n == 0) {
        user_change_all(u, op, value);
    } else if (rv == Q_EINVAL) {
        user_fail(u, "invalidPath", path.p, "the path of a user's attribute");
    } else if (rv == 0 && p.attribute == SCIM_ID) {
        user_fail(u, "mutability", path.p, "an attribute that can change");
    } else if (rv == 0 && value == NULL && op != USER_REMOVE) {
        user_fail(u, "invalidValue", path.p, "a value");
    } else if (rv == 0) {
        user_change(u, op, &p, value);
    }
}

static yyjson_doc *user_parse(struct scim_user *u, struct slice json)
{
    yyjson_doc *doc = NULL;

    u->deactivates = false;
    if (json_parse(json, &doc, NULL) != 0 || !yyjson_is_obj(yyjson_doc_get_root(doc))) {
        user_fail(u, "invalidSyntax", "The body", "a JSON object");
    }
    return doc;
}

static bool user_finish(struct scim_user *u, yyjson_doc *doc)
{
    yyjson_doc_free(doc);
    if (u->deactivates && slice_eq(scim_user_get(u, SCIM_ACTIVE), SLICE("false"))) {
        u->error = u->detail = NULL;
    }
    if (scim_user_get(u, SCIM_USER_NAME).n == 0) {
        user_fail(u, "invalidValue", "userName", "a value");
    }
    return u->error == NULL;
}

bool scim_user_read(struct scim_user *u, struct slice json)
{
    yyjson_doc *doc = user_parse(u, json);

    user_change_all(u, USER_REPLACE, yyjson_doc_get_root(doc));
    return user_finish(u, doc);
}

bool scim_user_patch(struct scim_user *u, struct slice json)
{
    yyjson_doc *doc = user_parse(u, json);
    yyjson_val *operations = scim_member(yyjson_doc_get_root(doc), "Operations"), *operation;
    size_t i, n;

    if (yyjson_arr_size(operations) == 0) {
        user_fail(u, "invalidSyntax", "Operations", "a list of operations");
    }
    yyjson_arr_foreach(operations, i, n, operation)
    {
        user_operate(u, operation);
    }
    return user_finish(u, doc);
}

/* --- queries --- */

bool scim_user_matches(const struct scim_user *u, const struct scim_filter *f)
{
    bool found = !f->matches_none;

    for (const struct scim_path *p = f->terms; p < f->terms + f->n && found; p++) {
        found = false;
        for (size_t i = 0; i < user_room(p->attribute) && !found; i++) {
            found = scim_path_selects(p, &u->values[p->attribute + i]);
        }
    }
    return found;
}

struct scim_selection scim_select(struct slice wanted, struct slice excluded, struct arena *a)
{
    struct scim_selection s;
    struct scim_path p;
    struct slice name;

    memset(&s, wanted.n > 0 ? 0xff : 0, sizeof s);
    while (split_next_trimmed(&wanted, ',', &name)) {
        if (scim_path_read(name, a, &p) == 0) {
            s.hidden[p.attribute] &= p.part >= 0 ? ~(1u << p.part) : 0;
        }
    }
    while (split_next_trimmed(&excluded, ',', &name)) {
        if (scim_path_read(name, a, &p) == 0) {
            s.hidden[p.attribute] |= p.part >= 0 ? 1u << p.part : ~0u;
        }
    }
    return s;
}

static void user_write_value(enum scim_attribute a, const struct scim_value *v, unsigned hidden,
                             struct jsonw *w)
{
    if (!scim_is_complex(a)) {
        (scim_is_boolean(a, 0) ? jsonw_raw : jsonw_slice)(w, v->parts[0]);
        return;
    }
    jsonw_obj(w);
    for (int i = 0; scim_definitions[a].parts[i] != NULL; i++) {
        if (v->parts[i].n > 0 && (hidden >> i & 1) == 0) {
            jsonw_key(w, scim_definitions[a].parts[i]);
            (scim_is_boolean(a, i) ? jsonw_raw : jsonw_slice)(w, v->parts[i]);
        }
    }
    jsonw_obj_end(w);
}

void scim_user_write(const struct scim_user *u, const struct scim_selection *s, struct jsonw *w)
{
    for (enum scim_attribute a = SCIM_EXTERNAL_ID; a < SCIM_ATTRIBUTE_N_; a++) {
        size_t n = 0;
        for (const struct scim_value *v = &u->values[a]; v < &u->values[a] + user_room(a); v++) {
            if (!user_shows(v, s->hidden[a])) {
                continue;
            }
            if (n++ == 0) {
                jsonw_key(w, scim_definitions[a].name);
            }
            if (n == 1 && a == SCIM_EMAILS) {
                jsonw_arr(w);
            }
            user_write_value(a, v, s->hidden[a], w);
        }
        if (n > 0 && a == SCIM_EMAILS) {
            jsonw_arr_end(w);
        }
    }
}

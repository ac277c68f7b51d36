/* Finds the place of a setting in JSON with comments. yyjson checks the text first but does not
 * tell positions, so the scanner here relies on a valid text. */
#include <string.h>

#include "base/jsonw.h"
#include "client/connect/settings.h"

#define JSON_FLAGS (YYJSON_READ_ALLOW_COMMENTS | YYJSON_READ_ALLOW_TRAILING_COMMAS)

struct json_place {          /* The result of looking for a member in an object. */
    size_t value, value_end; /* Of the last member of that name; both 0 if there is none. */
    size_t last_end;         /* The end of the object's last value; 0 if it is empty. */
    size_t last_key;
    size_t close;
};

static size_t json_after(struct slice t, size_t at, struct slice mark)
{
    const size_t found = at + slice_search(slice_of(t.p + at, t.n - at), mark);

    return found < t.n ? found + mark.n : t.n;
}

/* Skips white space, comments and the punctuation between values. */
static size_t json_skip_filler(struct slice t, size_t at)
{
    while (at < t.n && strchr(" \t\r\n,:/", t.p[at]) != NULL) {
        if (t.p[at] != '/' || at + 1 == t.n) {
            at++;
        } else if (t.p[at + 1] == '*') {
            at = json_after(t, at + 2, SLICE("*/"));
        } else {
            while (at < t.n && t.p[at] != '\n' && t.p[at] != '\r') {
                at++;
            }
        }
    }
    return at;
}

static size_t json_skip_value(struct slice t, size_t at)
{
    size_t depth = 0;

    do {
        at = json_skip_filler(t, at);
        if (at >= t.n) {
            return t.n;
        }
        if (t.p[at] == '"') {
            for (at++; at < t.n && t.p[at] != '"'; at++) {
                at += t.p[at] == '\\';
            }
            at++;
        } else if (strchr("{[]}", t.p[at]) != NULL) {
            depth = t.p[at] == '{' || t.p[at] == '[' ? depth + 1 : depth - 1;
            at++;
        } else {
            while (at < t.n && strchr(" \t\r\n,/]}", t.p[at]) == NULL) {
                at++;
            }
        }
    } while (depth > 0);
    return at < t.n ? at : t.n;
}

static bool json_key_is(struct slice quoted, const char *name)
{
    yyjson_doc *doc = yyjson_read(quoted.p, quoted.n, 0);
    const bool is = yyjson_equals_str(yyjson_doc_get_root(doc), name);

    yyjson_doc_free(doc);
    return is;
}

static struct json_place json_find(struct slice t, size_t object, const char *name)
{
    struct json_place p = {0};
    size_t at = json_skip_filler(t, object + 1);

    while (at < t.n && t.p[at] != '}') {
        const size_t key_end = json_skip_value(t, at), value = json_skip_filler(t, key_end);
        p.last_key = at;
        p.last_end = json_skip_value(t, value);
        if (json_key_is(slice_of(t.p + at, key_end - at), name)) {
            p.value = value;
            p.value_end = p.last_end;
        }
        at = json_skip_filler(t, p.last_end);
    }
    p.close = at;
    return p;
}

/* Returns the white space with which the line of @at begins. */
static struct slice json_indent_of(struct slice t, size_t at)
{
    size_t n = 0;

    while (at > 0 && t.p[at - 1] != '\n') {
        at--;
    }
    while (at + n < t.n && (t.p[at + n] == ' ' || t.p[at + n] == '\t')) {
        n++;
    }
    return slice_of(t.p + at, n);
}

static void json_add_member(struct buf *out, struct slice indent, int extra,
                            const char *const *path, const char *value)
{
    struct jsonw w;

    buf_printf(out, "\n%.*s%*s", SLICE_FMT(indent), extra, "");
    jsonw_init(&w, out);
    jsonw_key(&w, path[0]);
    buf_add_u8(out, ' ');
    if (path[1] == NULL) {
        buf_add_str(out, value);
    } else {
        buf_add_u8(out, '{');
        json_add_member(out, indent, extra + 2, path + 1, value);
        buf_printf(out, "\n%.*s%*s}", SLICE_FMT(indent), extra, "");
    }
}

/* Returns the white space, comma and comment that end the line at @at, if it has such a comment. */
static struct slice json_line_comment(struct slice t, size_t at)
{
    size_t end = at;

    while (end < t.n && strchr(" \t,", t.p[end]) != NULL) {
        end++;
    }
    if (!slice_starts(slice_of(t.p + end, t.n - end), SLICE("//"))) {
        return SLICE("");
    }
    while (end < t.n && t.p[end] != '\n' && t.p[end] != '\r') {
        end++;
    }
    return slice_of(t.p + at, end - at);
}

static void json_insert(struct slice t, size_t object, const struct json_place *p,
                        const char *const *path, const char *value, struct settings_edit *ret)
{
    if (p->last_end > 0) {
        /* A comment stays on the line that it describes. */
        const struct slice comment = json_line_comment(t, p->last_end);
        const bool has_comma = slice_find(comment, ',') < slice_find(comment, '/');
        ret->at = p->last_end;
        ret->end = ret->at + comment.n;
        buf_add_str(&ret->with, has_comma ? "" : ",");
        buf_add_slice(&ret->with, comment);
        json_add_member(&ret->with, json_indent_of(t, p->last_key), 0, path, value);
        return;
    }
    ret->at = ret->end = object + 1;
    json_add_member(&ret->with, json_indent_of(t, object), 2, path, value);
    if (p->close == object + 1) {
        buf_printf(&ret->with, "\n%.*s", SLICE_FMT(json_indent_of(t, object)));
    }
}

/* Such a file, as an editor creates it, has only white space and comments. */
static bool json_is_empty(struct slice text)
{
    yyjson_read_err why;
    yyjson_doc *doc = yyjson_read_opts((char *)(uintptr_t)text.p, text.n, JSON_FLAGS, NULL, &why);

    yyjson_doc_free(doc);
    return text.n == 0 || why.code == YYJSON_READ_ERROR_EMPTY_CONTENT;
}

static int json_check(struct slice text, struct errmsg *err)
{
    yyjson_read_err why;
    yyjson_doc *doc = yyjson_read_opts((char *)(uintptr_t)text.p, text.n, JSON_FLAGS, NULL, &why);
    const bool is_object = yyjson_is_obj(yyjson_doc_get_root(doc));

    if (doc == NULL) {
        errmsg_set(err, "it is not valid JSON: %s at byte %zu", why.msg, why.pos);
    } else if (!is_object) {
        errmsg_set(err, "it is not a JSON object");
    }
    yyjson_doc_free(doc);
    return is_object ? 0 : Q_EINVAL;
}

int settings_edit_json(struct slice text, const struct setting *s, struct settings_edit *ret,
                       struct errmsg *err)
{
    const char *value = s->value != NULL ? s->value : "\"\"";
    size_t object;

    if (json_is_empty(text)) {
        if (s->value != NULL) {
            ret->at = ret->end = text.n;
            buf_add_str(&ret->with, text.n == 0 || slice_ends(text, SLICE("\n")) ? "{" : "\n{");
            json_add_member(&ret->with, SLICE(""), 2, s->path, value);
            buf_add_str(&ret->with, "\n}\n");
        }
        return 0;
    }
    if (json_check(text, err) != 0) {
        return Q_EINVAL;
    }
    object = json_skip_filler(text, 0);
    for (const char *const *name = s->path;; name++) {
        const struct json_place p = json_find(text, object, *name);
        if (p.value == 0) {
            if (s->value != NULL) {
                json_insert(text, object, &p, name, value, ret);
            }
            return 0;
        }
        if (name[1] == NULL) {
            ret->at = p.value;
            /* An empty object only has to exist, and keeps what it holds. */
            ret->end = strcmp(value, "{}") == 0 ? p.value : p.value_end;
            buf_add_str(&ret->with, ret->end > ret->at ? value : "");
            return 0;
        }
        if (p.value >= text.n || text.p[p.value] != '{') {
            errmsg_set(err, "its \"%s\" is not an object", *name);
            return Q_EINVAL;
        }
        object = p.value;
    }
}

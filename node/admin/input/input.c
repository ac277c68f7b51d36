#include "node/admin/input/input.h"

#include <ctype.h>

#include "base/check.h"
#include "base/crypto.h"
#include "base/text/split.h"
#include "node/admin/input/dry_run.h"

#define INPUT_NAME_BYTES_MAX 64 /* Of a name that is repeated to its sender. */
#define INPUT_DRY_RUN_LEVELS 3

struct input_member {
    struct input_member *next;
    struct slice name, text;
};

/* --- fields --- */

bool input_next_field(struct slice *rest, struct api_field *ret)
{
    struct slice word = scan_word(rest);

    for (ret->marks = SLICE(""); word.n > 0 && strchr("!~?-", word.p[word.n - 1]) != NULL;) {
        word.n--;
        ret->marks = slice_of(word.p + word.n, ret->marks.n + 1);
    }
    ret->name = split_next(&word, ':');
    ret->type = word.n > 0 ? word : SLICE("string");
    return ret->name.n > 0;
}

bool input_has_mark(const struct api_field *f, char mark)
{
    return slice_find(f->marks, mark) < f->marks.n;
}

static bool input_find(const char *fields, struct slice name, struct api_field *ret)
{
    struct slice rest = slice_str(fields != NULL ? fields : "");

    while (input_next_field(&rest, ret) && !slice_eq(ret->name, name)) {
    }
    return ret->name.n > 0;
}

bool input_range(struct slice type, uint64_t *ret_min, uint64_t *ret_max)
{
    type = slice_eq(type, SLICE("PageSize")) ? SLICE("1..10000") : type;
    return scan_u64(split_next(&type, '.'), INT64_MAX, ret_min) == 0 &&
           split_next(&type, '.').n == 0 && scan_u64(type, INT64_MAX, ret_max) == 0;
}

/* --- values --- */

struct slice input_word(struct slice words, struct slice text)
{
    struct slice word;

    while (split_next_trimmed(&words, '|', &word) && !slice_ieq(word, text)) {
    }
    return word;
}

struct slice input_boolean(struct slice text)
{
    if (input_word(SLICE("true|t|1|yes|y|on"), text).n > 0) {
        return SLICE("true");
    }
    return input_word(SLICE("false|f|0|no|n|off"), text).n > 0 ? SLICE("false") : SLICE("");
}

struct slice input_text(yyjson_val *v)
{
    if (yyjson_is_bool(v)) {
        return yyjson_is_true(v) ? SLICE("true") : SLICE("false");
    }
    return yyjson_is_raw(v) ? slice_of(yyjson_get_raw(v), yyjson_get_len(v)) : json_slice(v);
}

struct input_verdict {
    struct slice text; /* In the spelling that handlers expect. */
    bool has_type;     /* In JSON, a value may have the right type and still be invalid. */
    bool is_valid;
    const char *expected;
};

/* @v is NULL for a parameter of the query, which is a string. */
static struct input_verdict input_judge(struct input *in, struct slice type, struct slice text,
                                        yyjson_val *v)
{
    const bool is_string = v == NULL || yyjson_is_str(v), is_text = is_string || yyjson_is_raw(v);
    const struct slice flag = input_boolean(text);
    uint64_t min = 0, max = INT64_MAX, n;

    if (slice_eq(type, SLICE("boolean"))) {
        return (struct input_verdict){flag, flag.n > 0, true, "true or false"};
    }
    if (slice_eq(type, SLICE("integer")) || input_range(type, &min, &max)) {
        return (struct input_verdict){text, is_text, scan_u64(text, max, &n) == 0 && n >= min,
                                      max == INT64_MAX ? "a whole number"
                                                       : arena_printf(in->arena, "%llu to %llu",
                                                                      (unsigned long long)min,
                                                                      (unsigned long long)max)};
    }
    if (slice_eq(type, SLICE("duration"))) { /* Only zero needs no unit. */
        const bool is_zero = input_word(SLICE("0|0.0"), text).n > 0;
        return (struct input_verdict){is_zero ? SLICE("0s") : text, is_string || is_zero,
                                      is_zero || scan_duration_ms(text, &n) == 0,
                                      "a duration such as 24h"};
    }
    if (slice_find(type, '|') < type.n) {
        text = input_word(type, flag.n > 0 ? flag : text);
        return (struct input_verdict){text, is_string, text.n > 0,
                                      arena_join(in->arena, SLICE("one of "), type)};
    }
    if (slice_eq(type, SLICE("object"))) {
        return (struct input_verdict){text, yyjson_is_obj(v), true, "an object"};
    }
    if (isupper((unsigned char)type.p[0])) {
        return (struct input_verdict){text, yyjson_is_arr(v), true, "a list"};
    }
    if (slice_eq(type, SLICE("string"))) {
        return (struct input_verdict){text, is_string, true, "a string"};
    }
    return (struct input_verdict){text, is_text || slice_eq(type, SLICE("any")), true,
                                  "a string or a number"};
}

/* --- outcomes --- */

/* The sender has chosen the name, and it goes into a header or a message. */
static const char *input_printable(struct input *in, struct slice name)
{
    const size_t n = name.n < INPUT_NAME_BYTES_MAX ? name.n : INPUT_NAME_BYTES_MAX;
    char *text = arena_strdup(in->arena, slice_of(name.p, n));

    for (size_t i = 0; i < n; i++) {
        text[i] = isgraph((unsigned char)text[i]) && text[i] != ',' ? text[i] : '?';
    }
    return n > 0 ? text : "?";
}

void input_ignore(struct input *in, struct slice name)
{
    const size_t room = INPUT_IGNORED_BYTES_MAX - INPUT_NAME_BYTES_MAX - sizeof ", , ...";

    if (in->ignored.n < room || !slice_ends(in->ignored, SLICE(", ..."))) {
        in->ignored = slice_str(arena_printf(
            in->arena, "%.*s%s%s", SLICE_FMT(in->ignored), in->ignored.n > 0 ? ", " : "",
            in->ignored.n < room ? input_printable(in, name) : "..."));
    }
}

static void input_refuse(struct input *in, struct slice name, const char *what, const char *detail)
{
    if (in->refusal == NULL) {
        const char *hint = in->row->hint != NULL ? in->row->hint : "";
        in->refusal = arena_printf(in->arena, "%s: %s%s.%s%s", input_printable(in, name), what,
                                   detail, hint[0] != 0 ? " " : "", hint);
    }
}

static void input_unknown(struct input *in, const char *fields, struct slice name, bool is_strict)
{
    const char *takes = "unknown field. This call takes ", *end = "none";
    struct api_field f;

    if (!is_strict) {
        input_ignore(in, name);
        return;
    }
    for (struct slice rest = slice_str(fields);
         in->refusal == NULL && input_next_field(&rest, &f);) {
        takes = arena_printf(in->arena, "%s%.*s, ", takes, SLICE_FMT(f.name));
        end = "and no other field";
    }
    input_refuse(in, name, takes, end);
}

/* Returns whether the handler gets @text, which may be respelled. An empty one counts as absent. */
static bool input_take(struct input *in, const struct api_field *f, struct slice *text,
                       yyjson_val *v)
{
    const bool is_own = (in->row->flags & (v != NULL ? API_OWN_BODY : API_OWN_QUERY)) != 0;
    const struct input_verdict is = input_judge(in, f->type, *text, v);

    if (yyjson_is_null(v) && (in->row->flags & API_NULLS) != 0 && !input_has_mark(f, '!')) {
        return true;
    }
    if (input_has_mark(f, '-')) {
        input_ignore(in, f->name);
    } else if (text->n == 0 &&
               (v != NULL ? is.has_type : (in->row->flags & API_STRICT_QUERY) == 0)) {
        return true;
    } else if (is.has_type && is.is_valid) {
        *text = is.text;
    } else if (input_has_mark(f, '~') && (v == NULL || !is.has_type)) {
        if (!yyjson_is_null(v)) {
            input_ignore(in, f->name);
        }
        return false;
    } else if (!is_own && !input_has_mark(f, '?')) {
        input_refuse(in, f->name, "expected ", is.expected);
    }
    return true;
}

static void input_require(struct input *in, const char *fields, bool in_body)
{
    struct api_field f;

    for (struct slice rest = slice_str(fields != NULL ? fields : "");
         input_next_field(&rest, &f);) {
        if (input_has_mark(&f, '!') && !input_has_mark(&f, '?') &&
            (in_body ? yyjson_obj_getn(in->body, f.name.p, f.name.n) == NULL
                     : input_param(in->query, f.name).n == 0)) {
            input_refuse(in, f.name, "required in the ", in_body ? "body" : "query");
        }
    }
}

static bool input_is_preview(const struct input *in, struct slice name)
{
    return (in->row->flags & API_PREVIEWS) != 0 && dry_run_is_name(name);
}

/* --- the query --- */

static bool input_has_param(struct slice query, struct slice name, struct slice *ret)
{
    while (query.n > 0) {
        *ret = split_next(&query, '&');
        if (slice_eq(split_next(ret, '='), name)) {
            return true;
        }
    }
    return false;
}

struct slice input_param(struct slice query, struct slice name)
{
    struct slice value;

    return input_has_param(query, name, &value) ? value : SLICE("");
}

/* Adds @pair to @kept if the handler is to see it. */
static void input_read_param(struct input *in, struct slice pair, struct buf *kept)
{
    const bool is_own = (in->row->flags & API_OWN_QUERY) != 0,
               is_strict = (in->row->flags & API_STRICT_QUERY) != 0;
    const bool is_bare = slice_find(pair, '=') == pair.n;
    struct slice raw = pair, first;
    const struct slice name = percent_decode(in->arena, split_next(&raw, '='));
    const struct slice sent = percent_decode(in->arena, raw);
    struct api_field f;
    const bool is_known = input_find(in->row->query, name, &f);
    struct slice text = is_bare && slice_eq(f.type, SLICE("boolean")) ? SLICE("true") : sent;

    if (pair.n == 0 || input_is_preview(in, name)) {
        return;
    }
    if (!is_known && is_own) {
        buf_printf(kept, "%.*s&", SLICE_FMT(pair));
    } else if (!is_known || (is_bare && text.n == 0 && !is_own && !is_strict)) {
        input_unknown(in, in->row->query, name, is_strict);
    } else if ((!is_own || input_has_mark(&f, '~')) &&
               input_has_param(buf_slice(kept), name, &first)) {
        if (is_strict) {
            input_refuse(in, name, "given twice", "");
        } else if (!slice_eq(first, raw)) {
            input_ignore(in, name);
        }
    } else if (input_take(in, &f, &text, NULL)) {
        raw = slice_eq(text, sent) ? raw : text;
        buf_printf(kept, "%.*s=%.*s&", SLICE_FMT(name), SLICE_FMT(raw));
        /* An unset variable in a script would select all teams. */
        if (text.n == 0 && !is_own && slice_eq(name, SLICE("team"))) {
            input_ignore(in, name);
        }
    }
}

static void input_read_query(struct input *in, struct slice query)
{
    struct buf kept;

    buf_init(&kept, (query.n + 1) * sizeof "=false&");
    while (query.n > 0) {
        input_read_param(in, split_next(&query, '&'), &kept);
    }
    ASSERT(!kept.full);
    in->query = kept.n > 0 ? arena_slice(in->arena, slice_of(kept.p, kept.n - 1)) : SLICE("");
    buf_deinit(&kept);
    in->team = percent_decode(in->arena, input_param(in->query, SLICE("team")));
    if ((in->row->flags & API_OWN_QUERY) == 0) {
        input_require(in, in->row->query, false);
    }
}

/* --- the body --- */

struct slice input_member(const struct input *in, struct slice name)
{
    const struct input_member *m = in->members;

    while (m != NULL && !slice_eq(m->name, name)) {
        m = m->next;
    }
    return m != NULL ? m->text : SLICE("");
}

/* Reports what the handler will not read of the objects in a list. */
static void input_read_items(struct input *in, const struct api_field *of, yyjson_val *list)
{
    static const char *const lists[][2] = {
        {"Declarations", "kind name spec:object if_revision:integer"},
        {"Deletions", "kind name revision:integer"},
        {"Variants", "prompt model name"},
        {"Categories", "label value:number"}};
    yyjson_val *item, *key, *v;
    struct api_field f;
    size_t at = 0, i, n, k, n_keys;

    while (at < ARRAY_LEN(lists) && !slice_eq(of->type, slice_str(lists[at][0]))) {
        at++;
    }
    yyjson_arr_foreach(at < ARRAY_LEN(lists) ? list : NULL, i, n, item)
    {
        yyjson_obj_foreach(item, k, n_keys, key, v)
        {
            if (!yyjson_is_null(v) && !input_is_preview(in, json_slice(key)) &&
                !(input_find(lists[at][1], json_slice(key), &f) &&
                  input_judge(in, f.type, input_text(v), v).has_type)) {
                input_ignore(in,
                             slice_str(arena_printf(in->arena, "%.*s.%zu.%.64s",
                                                    SLICE_FMT(of->name), i, yyjson_get_str(key))));
            }
        }
    }
}

static void input_read_body(struct input *in, struct slice text)
{
    const struct api_row *row = in->row;
    const bool is_own = (row->flags & API_OWN_BODY) != 0,
               is_strict = (row->flags & API_STRICT_BODY) != 0;
    struct errmsg err = {{0}};
    yyjson_val *key, *v;
    size_t i, n;

    if (text.n > 0 && json_parse_raw_numbers(text, &in->doc, &err) == 0) {
        in->body = yyjson_doc_get_root(in->doc);
    }
    if (text.n > 0 && !yyjson_is_obj(in->body)) {
        if (is_strict || (row->body != NULL && !is_own && in->body == NULL)) {
            in->refusal = arena_printf(in->arena, "Expected a JSON object. %s", err.text);
        } else if (!is_own && !yyjson_is_null(in->body)) {
            input_ignore(in, SLICE("body"));
        }
    }
    yyjson_obj_foreach(in->body, i, n, key, v)
    {
        struct input_member m = {in->members, json_slice(key), input_text(v)};
        struct api_field f;

        if (input_find(row->body, m.name, &f)) {
            in->members =
                input_take(in, &f, &m.text, v) ? arena_dup(in->arena, &m, sizeof m) : m.next;
            input_read_items(in, &f, v);
        } else if (!is_own && !input_is_preview(in, m.name)) {
            input_unknown(in, row->body, m.name, is_strict);
        }
    }
    input_require(in, is_own ? NULL : row->body, true);
}

/* --- the call --- */

/* Deeper in a body that is parsed strictly, such a name is data or is refused anyway. */
static void input_read_dry_run(struct input *in, struct slice query, const struct headers *h,
                               struct slice body)
{
    const bool is_strict = (in->row->flags & (API_OWN_BODY | API_STRICT_BODY)) != 0;
    const unsigned found =
        dry_run_in_pairs(query, in->arena) | dry_run_in_headers(h, in->arena) |
        dry_run_in_json(in->body, is_strict ? 1 : INPUT_DRY_RUN_LEVELS) |
        (is_strict || in->refusal != NULL || yyjson_is_ctn(in->body) ? 0 : dry_run_in_text(body));

    in->dry_run = found != 0;
    if (in->dry_run && (in->row->flags & API_PREVIEWS) == 0) {
        in->refusal = "dry_run: this call has no dry run, so nothing was changed. Remove dry_run "
                      "to make the change.";
    } else if ((found & DRY_RUN_UNCLEAR) != 0) {
        in->refusal = "dry_run: expected true or false, as in ?dry_run=true. Nothing was changed.";
    }
}

void input_init(struct input *in, const struct api_row *row, struct slice query,
                const struct headers *h, struct slice body, struct arena *a)
{
    struct api_field f;

    *in = (struct input){.row = row, .arena = a, .ignored = SLICE("")};
    body = (row->flags & API_FILE) != 0 ? SLICE("") : body;
    input_read_query(in, query);
    input_read_body(in, body);
    if (strcmp(row->method, "GET") == 0 || (row->flags & API_READS) != 0) {
        return;
    }
    input_read_dry_run(in, query, h, body);
    /* Their sender relies on these headers to prevent a change. */
    if (headers_has(h, "if-match") && !input_find(row->headers, SLICE("If-Match"), &f)) {
        input_ignore(in, SLICE("If-Match"));
    }
    if (headers_has(h, "idempotency-key") &&
        !input_find(row->headers, SLICE("Idempotency-Key"), &f)) {
        input_ignore(in, SLICE("Idempotency-Key"));
    }
}

void input_deinit(struct input *in)
{
    yyjson_doc_free(in->doc);
}

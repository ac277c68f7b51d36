/* YAML by libyaml's events, written out as JSON. What the core schema does not need is refused with
 * its place. An anchor keeps the JSON of its finished value, and an alias
 * is a copy of that text. */
#include "base/yaml.h"

#include <yaml.h>

#include "base/arena.h"
#include "base/check.h"
#include "base/json.h"
#include "base/limits.h"
#include "base/mem.h"
#include "base/strmap.h"
#include "base/text/split.h"

#define YAML_DEPTH_MAX      60
#define YAML_PATH_BYTES_MAX 512
#define YAML_NO_ANCHOR \
    "this alias has no earlier anchor; anchors end at ---, so write the resources as one list"

enum yaml_level_kind { YAML_LEVEL_MAP_KEY, YAML_LEVEL_MAP_VALUE, YAML_LEVEL_SEQ };

struct yaml_anchor {
    size_t from;       /* Where its value begins in `json`. */
    struct slice json; /* "": the value has not ended. */
    size_t height;     /* Levels within it. */
};

struct yaml_level {
    enum yaml_level_kind kind;
    size_t path_n;              /* Length of the path before this level. */
    size_t item;                /* Index in a sequence. */
    struct strmap keys;         /* The keys that this map has so far. */
    size_t height;              /* Levels within it so far, with itself. */
    struct yaml_anchor *anchor; /* NULL: none. */
    bool merging;               /* The key was `<<`: its value is being written, */
    size_t merge_from;          /* from here on, */
    struct jsonw merge_w;       /* and the writer was this. */
    yaml_mark_t merge_at;
    struct slice merged; /* That value; "": none. */
};

struct yaml_state {
    yaml_parser_t parser;
    struct jsonw w;
    struct buf json;
    struct yaml_level levels[YAML_DEPTH_MAX];
    size_t depth;
    struct errmsg *err;
    char path[YAML_PATH_BYTES_MAX];
    size_t path_n;
    const char *find; /* yaml_line_of(): stop at this path. */
    unsigned found_line, find_doc;
    unsigned doc_no, doc_line;
    bool is_pyyaml;        /* yes, no, on and off are booleans. */
    struct strmap anchors; /* Of this document, by name. */
    struct arena arena;
    size_t copied; /* Bytes, for all three. */
};

static int yaml_refuse(struct yaml_state *s, const yaml_mark_t *at, const char *what)
{
    errmsg_set(s->err, "line %zu, column %zu: %s", at->line + 1, at->column + 1, what);
    return Q_EPROTO;
}

/* --- the path, for yaml_line_of() --- */

static void yaml_path_add(struct yaml_state *s, struct slice part)
{
    size_t dot = s->path_n > 0;

    if (s->path_n + dot + part.n + 1 > sizeof s->path) {
        return;
    }
    if (dot) {
        s->path[s->path_n++] = '.';
    }
    memcpy(s->path + s->path_n, part.p, part.n);
    s->path_n += part.n;
}

static void yaml_value_begins(struct yaml_state *s, const yaml_mark_t *at)
{
    if (s->depth > 0 && s->levels[s->depth - 1].kind == YAML_LEVEL_SEQ) {
        struct yaml_level *l = &s->levels[s->depth - 1];
        char number[24];
        int n = snprintf(number, sizeof number, "%zu", l->item++);
        s->path_n = l->path_n;
        yaml_path_add(s, slice_of(number, (size_t)n));
    }
    if (s->find != NULL && s->found_line == 0 && s->doc_no == s->find_doc &&
        slice_eq(slice_of(s->path, s->path_n), slice_str(s->find))) {
        s->found_line = (unsigned)at->line + 1;
    }
}

/* --- anchors, aliases and merges --- */

static int yaml_count_copy(struct yaml_state *s, const yaml_mark_t *at, size_t n)
{
    s->copied += n;
    if (s->copied > YAML_COPIED_BYTES_MAX || s->json.full) {
        errmsg_set(s->err, "line %zu, column %zu: anchors and aliases expand to more than %u bytes",
                   at->line + 1, at->column + 1, YAML_COPIED_BYTES_MAX);
        return Q_ETOOBIG;
    }
    return 0;
}

/* The value that was written from @from on. */
static struct slice yaml_written(const struct yaml_state *s, size_t from)
{
    from += from < s->json.n && s->json.p[from] == ',';
    return slice_of(s->json.p + from, s->json.n - from);
}

static int yaml_keep(struct yaml_state *s, const yaml_mark_t *at, size_t from, struct slice *ret)
{
    int rv = yaml_count_copy(s, at, s->json.n - from);

    if (rv == 0) {
        *ret = arena_slice(&s->arena, yaml_written(s, from));
    }
    return rv;
}

static int yaml_check_tag(struct yaml_state *s, const yaml_event_t *e, const yaml_char_t *tag)
{
    return tag == NULL ? 0 : yaml_refuse(s, &e->start_mark, "YAML tags are not supported");
}

static struct yaml_anchor *yaml_anchor_begins(struct yaml_state *s, const yaml_char_t *name)
{
    struct yaml_anchor *a;

    if (name == NULL) {
        return NULL;
    }
    a = arena_zalloc(&s->arena, sizeof *a);
    a->from = s->json.n;
    (void)strmap_put(&s->anchors, slice_str((const char *)name), a);
    return a;
}

/* The value of `<<` is taken back: it is merged at the map's end, when all own keys are known. */
static int yaml_value_ends(struct yaml_state *s, const yaml_mark_t *at, struct yaml_anchor *a,
                           size_t height)
{
    struct yaml_level *l = s->depth > 0 ? &s->levels[s->depth - 1] : NULL;
    int rv = 0;

    if (a != NULL) {
        a->height = height;
        rv = yaml_keep(s, at, a->from, &a->json);
    }
    if (rv != 0 || l == NULL) {
        return rv;
    }
    l->height = l->height > height ? l->height : height + 1;
    if (l->kind == YAML_LEVEL_MAP_VALUE) {
        l->kind = YAML_LEVEL_MAP_KEY;
    }
    if (l->merging) {
        rv = yaml_keep(s, at, l->merge_from, &l->merged);
        s->json.n = l->merge_from;
        s->w = l->merge_w;
        l->merging = false;
    }
    return rv;
}

static bool yaml_wants_key(const struct yaml_state *s)
{
    return s->depth > 0 && s->levels[s->depth - 1].kind == YAML_LEVEL_MAP_KEY;
}

static int yaml_alias(struct yaml_state *s, const yaml_event_t *e)
{
    const struct yaml_anchor *a =
        strmap_get(&s->anchors, slice_str((const char *)e->data.alias.anchor));
    const char *why = yaml_wants_key(s)                       ? "a key must be plain text"
                      : a == NULL                             ? YAML_NO_ANCHOR
                      : a->json.n == 0                        ? "an alias refers to its own anchor"
                      : s->depth + a->height > YAML_DEPTH_MAX ? "nested too deep"
                                                              : NULL;
    int rv;

    if (why != NULL) {
        return yaml_refuse(s, &e->start_mark, why);
    }
    rv = yaml_count_copy(s, &e->start_mark, a->json.n);
    if (rv != 0) {
        return rv;
    }
    yaml_value_begins(s, &e->start_mark);
    jsonw_raw(&s->w, a->json);
    return yaml_value_ends(s, &e->start_mark, NULL, a->height);
}

/* --- scalars --- */

static bool yaml_all_digits(struct slice s)
{
    for (size_t i = 0; i < s.n; i++) {
        if (s.p[i] < '0' || s.p[i] > '9') {
            return false;
        }
    }
    return s.n > 0;
}

/* A number of the core schema that is one of JSON too: its text is kept exactly. */
static bool yaml_is_number(struct slice s)
{
    size_t dot, e;
    struct slice whole, fraction = {"0", 1}, exponent = {"0", 1};

    if (s.n > 0 && s.p[0] == '-') {
        s = slice_of(s.p + 1, s.n - 1);
    }
    e = slice_find(s, 'e') < s.n ? slice_find(s, 'e') : slice_find(s, 'E');
    if (e < s.n) {
        size_t sign = e + 1 < s.n && (s.p[e + 1] == '-' || s.p[e + 1] == '+');
        exponent = slice_of(s.p + e + 1 + sign, s.n - e - 1 - sign);
        s.n = e;
    }
    dot = slice_find(s, '.');
    whole = slice_of(s.p, dot);
    if (dot < s.n) {
        fraction = slice_of(s.p + dot + 1, s.n - dot - 1);
    }
    return yaml_all_digits(whole) && (whole.n == 1 || whole.p[0] != '0') &&
           yaml_all_digits(fraction) && yaml_all_digits(exponent);
}

static bool yaml_is_one_of(struct slice v, const char *words)
{
    for (struct slice rest = slice_str(words); rest.n > 0;) {
        if (slice_eq(v, scan_word(&rest))) {
            return true;
        }
    }
    return false;
}

static void yaml_plain(struct yaml_state *s, struct slice v)
{
    if (v.n == 0 || yaml_is_one_of(v, "~ null Null NULL")) {
        jsonw_null(&s->w);
    } else if (yaml_is_one_of(v, s->is_pyyaml ? "true True TRUE yes Yes YES on On ON"
                                              : "true True TRUE")) {
        jsonw_bool(&s->w, true);
    } else if (yaml_is_one_of(v, s->is_pyyaml ? "false False FALSE no No NO off Off OFF"
                                              : "false False FALSE")) {
        jsonw_bool(&s->w, false);
    } else if (yaml_is_number(v)) {
        jsonw_raw(&s->w, v);
    } else {
        jsonw_slice(&s->w, v);
    }
}

static int yaml_key(struct yaml_state *s, const yaml_event_t *e, struct slice key)
{
    struct yaml_level *l = &s->levels[s->depth - 1];

    if (strmap_put(&l->keys, key, s) != NULL) {
        return yaml_refuse(s, &e->start_mark, "this key is given twice");
    }
    if (e->data.scalar.style == YAML_PLAIN_SCALAR_STYLE && slice_eq(key, SLICE("<<"))) {
        l->merging = true;
        l->merge_from = s->json.n;
        l->merge_w = s->w;
        l->merge_at = e->start_mark;
    } else {
        jsonw_key_slice(&s->w, key);
    }
    s->path_n = l->path_n;
    yaml_path_add(s, key);
    l->kind = YAML_LEVEL_MAP_VALUE;
    return 0;
}

static int yaml_scalar(struct yaml_state *s, const yaml_event_t *e)
{
    struct slice v = slice_of((const char *)e->data.scalar.value, e->data.scalar.length);
    int rv = yaml_check_tag(s, e, e->data.scalar.tag);
    struct yaml_anchor *a;

    if (rv != 0) {
        return rv;
    }
    if (yaml_wants_key(s)) {
        return e->data.scalar.anchor != NULL
                   ? yaml_refuse(s, &e->start_mark, "a key must be plain text")
                   : yaml_key(s, e, v);
    }
    yaml_value_begins(s, &e->start_mark);
    a = yaml_anchor_begins(s, e->data.scalar.anchor);
    if (e->data.scalar.style == YAML_PLAIN_SCALAR_STYLE) {
        yaml_plain(s, v);
    } else {
        jsonw_slice(&s->w, v);
    }
    return yaml_value_ends(s, &e->start_mark, a, 0);
}

/* --- structure --- */

static int yaml_open(struct yaml_state *s, const yaml_event_t *e, bool map)
{
    const yaml_char_t *anchor = map ? e->data.mapping_start.anchor : e->data.sequence_start.anchor;
    int rv = yaml_check_tag(s, e, map ? e->data.mapping_start.tag : e->data.sequence_start.tag);

    if (rv != 0) {
        return rv;
    }
    if (s->depth == YAML_DEPTH_MAX) {
        return yaml_refuse(s, &e->start_mark, "nested too deep");
    }
    if (yaml_wants_key(s)) {
        return yaml_refuse(s, &e->start_mark, "a key must be plain text");
    }
    yaml_value_begins(s, &e->start_mark);
    s->levels[s->depth++] = (struct yaml_level){.kind = map ? YAML_LEVEL_MAP_KEY : YAML_LEVEL_SEQ,
                                                .path_n = s->path_n,
                                                .height = 1,
                                                .anchor = yaml_anchor_begins(s, anchor)};
    if (map) {
        jsonw_obj(&s->w);
    } else {
        jsonw_arr(&s->w);
    }
    return 0;
}

static int yaml_close(struct yaml_state *s, const yaml_event_t *e, bool map)
{
    struct yaml_level *l = &s->levels[--s->depth];
    bool ok = l->merged.n == 0 || jsonw_merge(&s->w, l->merged, &l->keys);

    strmap_deinit(&l->keys);
    if (!ok) {
        return yaml_refuse(s, &l->merge_at, "<< takes a map, or a list of maps");
    }
    s->path_n = l->path_n;
    if (map) {
        jsonw_obj_end(&s->w);
    } else {
        jsonw_arr_end(&s->w);
    }
    return yaml_value_ends(s, &e->start_mark, l->anchor, l->height);
}

static int yaml_document_end(struct yaml_state *s, yaml_doc_cb cb, void *arg)
{
    int rv = 0;

    if (s->json.full) {
        errmsg_set(s->err, "line %u: the document is too large", s->doc_line);
        return Q_ETOOBIG;
    }
    if (slice_eq(buf_slice(&s->json), SLICE("null"))) {
        return 0; /* An empty document between two separators is nothing: not counted either. */
    }
    if (cb != NULL) {
        rv = cb(arg, buf_slice(&s->json), s->doc_line, s->err);
    }
    s->doc_no++;
    return rv;
}

static int yaml_one_event(struct yaml_state *s, const yaml_event_t *e, yaml_doc_cb cb, void *arg)
{
    switch (e->type) {
    case YAML_DOCUMENT_START_EVENT:
        buf_clear(&s->json);
        jsonw_init(&s->w, &s->json);
        strmap_deinit(&s->anchors);
        strmap_init(&s->anchors);
        s->depth = 0;
        s->path_n = 0;
        s->doc_line = (unsigned)e->start_mark.line + 1;
        return 0;
    case YAML_DOCUMENT_END_EVENT:
        return yaml_document_end(s, cb, arg);
    case YAML_SCALAR_EVENT:
        return yaml_scalar(s, e);
    case YAML_MAPPING_START_EVENT:
        return yaml_open(s, e, true);
    case YAML_SEQUENCE_START_EVENT:
        return yaml_open(s, e, false);
    case YAML_MAPPING_END_EVENT:
        return yaml_close(s, e, true);
    case YAML_SEQUENCE_END_EVENT:
        return yaml_close(s, e, false);
    case YAML_ALIAS_EVENT:
        return yaml_alias(s, e);
    case YAML_NO_EVENT:
    case YAML_STREAM_START_EVENT:
    case YAML_STREAM_END_EVENT:
        break;
    }
    return 0;
}

/* --- what is wrong with a file that is not YAML --- */

/* @line is counted from 0. */
static struct slice yaml_line(struct slice text, size_t line)
{
    for (; line > 0 && text.n > 0; line--) {
        (void)split_next(&text, '\n');
    }
    return split_next(&text, '\n');
}

/* What editors, chats and web pages put into a file unseen; NULL: none of it. */
static const char *yaml_unseen(struct slice line)
{
    size_t indent = 0;

    if (slice_starts(slice_trim(line), SLICE("```"))) {
        return "``` is a Markdown code fence; remove these lines";
    }
    while (indent < line.n && (line.p[indent] == ' ' || line.p[indent] == '\t')) {
        if (line.p[indent++] == '\t') {
            return "the line starts with a tab; indent YAML with spaces";
        }
    }
    if (slice_search(line, SLICE("\xc2\xa0")) < line.n) {
        return "a no-break space, as in text copied from a web page; replace it with a plain space";
    }
    return NULL;
}

/* libyaml says at which byte, not in which line. */
static int yaml_refuse_bytes(struct yaml_state *s, struct slice text)
{
    bool control = strstr(s->parser.problem, "control character") != NULL;
    size_t at = s->parser.problem_offset, line = 1, column = 1;

    /* It may be the byte after the odd one that does not fit. */
    while (!control && at > 0 && at < text.n && (text.p[at] & 0x80) == 0) {
        at--;
    }
    for (size_t i = 0; i < at && i < text.n; i++) {
        column = text.p[i] == '\n' ? 1 : column + 1;
        line += text.p[i] == '\n';
    }
    if (control && s->parser.problem_value == 0) {
        errmsg_set(s->err,
                   "line %zu, column %zu: a zero byte, as in UTF-16 without a byte order mark; "
                   "save the file as UTF-8",
                   line, column);
    } else if (control) {
        errmsg_set(s->err, "line %zu, column %zu: a control character (0x%02x)", line, column,
                   (unsigned)s->parser.problem_value);
    } else {
        errmsg_set(s->err,
                   "line %zu, column %zu: byte 0x%02x is not UTF-8: the file is in another code "
                   "page; save it as UTF-8",
                   line, column, (unsigned)(unsigned char)(at < text.n ? text.p[at] : 0));
    }
    return Q_EPROTO;
}

static int yaml_refuse_text(struct yaml_state *s, struct slice text)
{
    const yaml_parser_t *p = &s->parser;
    const yaml_mark_t *marks[] = {&p->problem_mark, &p->context_mark};
    const char *why;

    if (p->error == YAML_READER_ERROR && p->problem != NULL) {
        return yaml_refuse_bytes(s, text);
    }
    for (unsigned i = 0; i < 2; i++) { /* The line before may be the one that is meant. */
        for (size_t back = 0; back < 2 && back <= marks[i]->line; back++) {
            yaml_mark_t at = {.line = marks[i]->line - back};
            why = yaml_unseen(yaml_line(text, at.line));
            if (why != NULL) {
                return yaml_refuse(s, &at, why);
            }
        }
    }
    return yaml_refuse(s, &p->problem_mark, p->problem != NULL ? p->problem : "not YAML");
}

static int yaml_run(struct yaml_state *s, struct slice text, yaml_doc_cb cb, void *arg)
{
    bool end = false;
    int rv = 0;

    if (text.n > YAML_FILE_BYTES_MAX) {
        errmsg_set(s->err, "larger than %u bytes", YAML_FILE_BYTES_MAX);
        return Q_ETOOBIG;
    }
    ASSERT(yaml_parser_initialize(&s->parser) != 0);
    /* libyaml asserts that there is text; an empty file has none. */
    yaml_parser_set_input_string(&s->parser, (const unsigned char *)(text.n > 0 ? text.p : ""),
                                 text.n);
    buf_init(&s->json, YAML_FILE_BYTES_MAX * 2);
    arena_init(&s->arena, NULL);
    strmap_init(&s->anchors);
    while (rv == 0 && !end) {
        yaml_event_t e;
        if (yaml_parser_parse(&s->parser, &e) == 0) {
            rv = yaml_refuse_text(s, text);
            break;
        }
        end = e.type == YAML_STREAM_END_EVENT;
        rv = yaml_one_event(s, &e, cb, arg);
        end = end || (s->find != NULL && s->found_line != 0);
        yaml_event_delete(&e);
    }
    yaml_parser_delete(&s->parser);
    buf_deinit(&s->json);
    while (s->depth > 0) {
        strmap_deinit(&s->levels[--s->depth].keys);
    }
    strmap_deinit(&s->anchors);
    arena_deinit(&s->arena);
    return rv;
}

static int yaml_convert(struct slice text, bool is_pyyaml, yaml_doc_cb cb, void *arg,
                        struct errmsg *err)
{
    struct yaml_state *s = mem_zalloc(sizeof *s);
    int rv;

    s->err = err;
    s->is_pyyaml = is_pyyaml;
    rv = yaml_run(s, text, cb, arg);
    mem_free(s);
    return rv;
}

int yaml_to_json(struct slice text, yaml_doc_cb cb, void *arg, struct errmsg *err)
{
    return yaml_convert(text, false, cb, arg, err);
}

int yaml_to_json_pyyaml(struct slice text, yaml_doc_cb cb, void *arg, struct errmsg *err)
{
    return yaml_convert(text, true, cb, arg, err);
}

unsigned yaml_line_of(struct slice text, unsigned doc_no, const char *path)
{
    struct yaml_state *s = mem_zalloc(sizeof *s);
    unsigned line;

    s->find = path;
    s->find_doc = doc_no;
    (void)yaml_run(s, text, NULL, NULL);
    line = s->found_line;
    mem_free(s);
    return line;
}

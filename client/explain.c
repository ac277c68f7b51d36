#include "client/explain.h"

#include "base/spec/node.h"
#include "base/spec/spec.h"
#include "client/rules/rules.h"

#define EXPLAIN_BYTES_MAX       4096 /* Of what a field may be: a hundred names. */
#define EXPLAIN_PATH_BYTES_MAX  256
#define EXPLAIN_TABLE_BYTES_MAX (1u << 20)
/* A shorter row is quicker to read again than to look up. */
#define EXPLAIN_REPEAT_BYTES_MIN 91

static const struct field_table *explain_below(const struct field *f)
{
    return f->table != NULL ? f->table : f->item != NULL ? f->item->table : NULL;
}

/* --- which field is meant --- */

const struct field_table *explain_table(struct slice word, const char **ret_name)
{
    enum kind kind;

    if (slice_eq(word, SLICE("node"))) {
        *ret_name = "node";
        return &node_table;
    }
    if (kind_parse(word, &kind) != 0) {
        return NULL;
    }
    *ret_name = kind_name(kind);
    return kind_table(kind);
}

bool explain_is_path(struct slice path)
{
    const char *ignored;

    return explain_table(slice_of(path.p, slice_find(path, '.')), &ignored) != NULL;
}

/* Cuts the first name; "tag.app" is one. */
static const struct field *explain_next(const struct field_table *t, struct slice *path)
{
    size_t n = slice_find(*path, '.');
    const struct field *f = field_find(t, *path);

    if (f != NULL) {
        *path = slice_of("", 0);
        return f;
    }
    f = field_find(t, slice_of(path->p, n));
    *path = n < path->n ? slice_of(path->p + n + 1, path->n - n - 1) : slice_of("", 0);
    return f;
}

/* Places of messages have numbers: "route.spec.targets.0.model". */
static struct slice explain_skip(struct slice path)
{
    size_t n = slice_find(path, '.');
    struct slice part = slice_of(path.p, n);
    uint64_t ignored;

    if (part.n > 0 &&
        (scan_u64(part, UINT32_MAX, &ignored) == 0 || slice_eq(part, SLICE("spec")))) {
        return n < path.n ? slice_of(path.p + n + 1, path.n - n - 1) : slice_of("", 0);
    }
    return path;
}

static int explain_unknown(const char *name, const struct field_table *t, struct slice field,
                           struct errmsg *err)
{
    struct buf known;

    buf_init(&known, ERRMSG_BYTES_MAX);
    if (t != NULL) {
        field_add_names(t, &known);
    }
    errmsg_set(err, "%s has no field %.*s; valid fields: %.*s", name,
               field.n < 64 ? (int)field.n : 64, field.p,
               SLICE_FMT(t != NULL ? buf_slice(&known) : SLICE("none")));
    buf_deinit(&known);
    return Q_ENOTFOUND;
}

/* --- what is said of it --- */

/* "one of: hard soft shadow; default hard" */
static void explain_value(const struct field *f, struct buf *out)
{
    field_expects(f, out);
    if (f->unit != NULL && f->type == FIELD_COUNT) {
        buf_printf(out, ", in %s", f->unit);
    }
    if ((f->flags & FIELD_REQUIRED) != 0) {
        buf_add_str(out, (f->flags & FIELD_GIVEN) != 0
                             ? "; required unless another field supplies it"
                             : "; required");
    }
    if (f->otherwise != NULL) {
        buf_printf(out, "; default %s", f->otherwise);
    }
    if (f->effect != NULL) {
        buf_printf(out, "; %s", f->effect);
    }
}

static void explain_rows(const struct field_table *t, struct buf *out)
{
    size_t width = 0;

    for (size_t i = 0; i < t->n; i++) {
        size_t n = strlen(t->rows[i].name);
        width = field_is_told(&t->rows[i]) && n > width ? n : width;
    }
    for (size_t i = 0; i < t->n; i++) {
        const struct field *f = &t->rows[i];
        if (field_is_told(f)) {
            buf_printf(out, "\n  %-*s  %s\n  %*s  (", (int)width, f->name, f->doc, (int)width, "");
            explain_value(f, out);
            buf_add_str(out, ")\n");
        }
    }
}

static void explain_rules(const char *path, struct buf *out)
{
    const struct rule *r;

    for (size_t i = 0; (r = rules_at(i)) != NULL; i++) {
        if (strcmp(r->path, path) == 0) {
            buf_printf(out, "\n* %s\n", r->text);
        }
    }
}

int explain_add(struct slice path, struct buf *out, struct errmsg *err)
{
    size_t n = slice_find(path, '.');
    const char *name = "";
    const struct field_table *t = explain_table(slice_of(path.p, n), &name);
    const struct field *f = NULL;
    struct slice rest = n < path.n ? slice_of(path.p + n + 1, path.n - n - 1) : SLICE("");
    char exact[EXPLAIN_PATH_BYTES_MAX];

    (void)snprintf(exact, sizeof exact, "%s", name);
    while ((rest = explain_skip(rest)).n > 0) {
        struct slice part = slice_of(rest.p, slice_find(rest, '.'));
        f = t != NULL ? explain_next(t, &rest) : NULL;
        if (f == NULL || (f->flags & FIELD_HIDDEN) != 0) {
            return explain_unknown(name, t, part, err);
        }
        if (f->type == FIELD_LATER) {
            errmsg_set(err, "%s.%s: not enforced by this version%s%s", name, f->name,
                       f->effect != NULL ? ": " : "", f->effect != NULL ? f->effect : "");
            return Q_ENOTFOUND;
        }
        t = explain_below(f);
        name = f->name;
        n = strlen(exact);
        (void)snprintf(exact + n, sizeof exact - n, ".%s", name);
    }
    buf_printf(out, "%.*s: %s\n", SLICE_FMT(path), f != NULL ? f->doc : t->doc);
    if (f != NULL) {
        buf_add_str(out, "  (");
        explain_value(f, out);
        buf_add_str(out, ")\n");
    }
    if (t != NULL) {
        explain_rows(t, out);
    }
    explain_rules(exact, out);
    return 0;
}

/* --- for shells --- */

void explain_add_paths(struct slice begun, struct buf *out)
{
    size_t n = slice_find(begun, '.'), last = begun.n;
    const struct field_table *t;
    const char *ignored;
    struct slice rest;

    if (n == begun.n) {
        buf_printf(out, "node\n");
        for (int k = 0; k < KIND_N_; k++) {
            buf_printf(out, "%s\n", kind_name((enum kind)k));
        }
        return;
    }
    while (begun.p[last - 1] != '.') {
        last--;
    }
    t = explain_table(slice_of(begun.p, n), &ignored);
    rest = slice_of(begun.p + n + 1, last - n - 1);
    while (t != NULL && rest.n > 0) {
        const struct field *f = explain_next(t, &rest);
        t = f != NULL ? explain_below(f) : NULL;
    }
    for (size_t i = 0; t != NULL && i < t->n; i++) {
        if (field_is_told(&t->rows[i])) {
            buf_printf(out, "%.*s%s\n", (int)last, begun.p, t->rows[i].name);
        }
    }
}

/* --- docs/reference/configuration.md --- */

/* A '|' would end the cell. */
static void explain_cell(struct buf *out, struct slice text)
{
    for (size_t i = 0; i < text.n; i++) {
        if (text.p[i] == '|') {
            buf_add_u8(out, '\\');
        }
        buf_add_u8(out, (uint8_t)text.p[i]);
    }
}

/* Writes a field's value with the short forms that the introduction defines. */
static void explain_value_cell(struct buf *out, struct slice value)
{
    static const struct {
        const char *full, *brief;
    } phrases[] = {
        {"a decimal number such as 12.5, not negative, no exponent", "a decimal"},
        {"a whole number from 0 to 549755813888", "a count"},
        {"a duration such as \"3s\"", "a duration"},
        {"not for the sim dialect, which is simulated inside the gateway", "not for sim"},
        {"only for mode hard: other modes reject no requests", "only for mode hard"},
    };

    while (value.n > 0) {
        struct slice brief = slice_of(value.p, 1);
        size_t used = 1;
        for (size_t i = 0; i < ARRAY_LEN(phrases); i++) {
            if (slice_starts(value, slice_str(phrases[i].full))) {
                brief = slice_str(phrases[i].brief);
                used = strlen(phrases[i].full);
            }
        }
        explain_cell(out, brief);
        value = slice_of(value.p + used, value.n - used);
    }
}

/* Returns what follows the last @mark in @text, up to @end. */
static struct slice explain_last(struct slice text, struct slice mark, char end)
{
    for (size_t at; (at = slice_search(text, mark)) < text.n;) {
        text = slice_of(text.p + at + mark.n, text.n - at - mark.n);
    }
    return slice_of(text.p, slice_find(text, end));
}

/* Fields such as `annotations` recur in many kinds, so a later row refers to the page's first. */
static void explain_row_end(const struct field *f, struct buf *out)
{
    struct buf value, cells;
    struct slice earlier = buf_slice(out);

    buf_init(&value, EXPLAIN_BYTES_MAX);
    buf_init(&cells, EXPLAIN_TABLE_BYTES_MAX);
    explain_value(f, &value);
    buf_add_str(&cells, "` | ");
    explain_value_cell(&cells, buf_slice(&value));
    buf_add_str(&cells, " | ");
    explain_cell(&cells, slice_str(f->doc));
    buf_add_str(&cells, " |\n");
    earlier.n = slice_search(earlier, buf_slice(&cells));
    if (earlier.n < out->n && value.n + strlen(f->doc) >= EXPLAIN_REPEAT_BYTES_MIN) {
        const struct slice kind = explain_last(earlier, SLICE("\n## "), '\n');
        const struct slice name = explain_last(earlier, SLICE("\n| `"), '`');

        if (slice_find(kind, ' ') == kind.n) { /* The node's title is not its anchor. */
            buf_clear(&cells);
            buf_printf(&cells, "` | | As [`%.*s.%.*s`](#%.*s). |\n", SLICE_FMT(kind),
                       SLICE_FMT(name), SLICE_FMT(kind));
        }
    }
    buf_add(out, cells.p, cells.n);
    buf_deinit(&cells);
    buf_deinit(&value);
}

/* An earlier list has the same items. */
static bool explain_is_known(const struct field_table *t, size_t at)
{
    for (size_t i = 0; i < at; i++) {
        if (t->rows[i].item != NULL && t->rows[i].item == t->rows[at].item &&
            t->rows[i].item->table != NULL) {
            return true;
        }
    }
    return false;
}

static enum explain_page explain_page_of(const char *path)
{
    const char *pattern;

    for (size_t i = 0; (pattern = rules_advanced_at(i)) != NULL; i++) {
        if (slice_glob(slice_str(pattern), slice_str(path))) {
            return EXPLAIN_ADVANCED;
        }
    }
    return EXPLAIN_COMMON;
}

/* @parent is the path of @t, such as "route.targets", and @before its prefix: "targets[].". */
static void explain_lines(const struct field_table *t, const char *parent, const char *before,
                          enum explain_page page, struct buf *out)
{
    for (size_t i = 0; i < t->n; i++) {
        const struct field *f = &t->rows[i];
        char path[EXPLAIN_PATH_BYTES_MAX], below[EXPLAIN_PATH_BYTES_MAX];
        if (!field_is_told(f)) {
            continue;
        }
        (void)snprintf(path, sizeof path, "%s.%s", parent, f->name);
        if (explain_page_of(path) == page) {
            buf_printf(out, "| `%s%s", before, f->name);
            explain_row_end(f, out);
        }
        if (explain_below(f) != NULL && !explain_is_known(t, i)) {
            (void)snprintf(below, sizeof below, "%s%s%s.", before, f->name,
                           f->item != NULL ? "[]" : "");
            explain_lines(explain_below(f), path, below, page, out);
        }
    }
}

static void explain_section_rules(const char *kind, enum explain_page page, struct buf *out)
{
    const struct rule *r;
    bool first = true;

    for (size_t i = 0; (r = rules_at(i)) != NULL; i++) {
        struct slice path = slice_str(r->path);
        size_t n = slice_find(path, '.');
        if (!slice_eq(slice_of(path.p, n), slice_str(kind)) || explain_page_of(r->path) != page) {
            continue;
        }
        if (first) {
            buf_printf(out, "\n### Rules: %s\n\n", kind);
        }
        first = false;
        if (n < path.n) {
            buf_printf(out, "* `%s`: %s\n", r->path + n + 1, r->text);
        } else {
            buf_printf(out, "* %s\n", r->text);
        }
    }
}

static void explain_vendors(struct buf *out)
{
    const struct vendor *v;

    buf_add_str(out, "\n## Vendors\n\n| vendor | dialect | base_url |\n|---|---|---|\n");
    for (size_t i = 0; (v = vendor_at(i)) != NULL; i++) {
        if (v->retired != NULL) {
            continue;
        }
        buf_printf(out, "| `%s` | %s | %s |\n", v->name, vendor_dialect_name(v->dialect),
                   v->base_url != NULL ? v->base_url : "set your own");
        if (v->anthropic_url != NULL) {
            buf_printf(out, "| `%s` | anthropic | %s |\n", v->name, v->anthropic_url);
        }
        if (v->gemini_url != NULL) {
            buf_printf(out, "| `%s` | gemini | %s |\n", v->name, v->gemini_url);
        }
    }
}

static bool explain_has_advanced(const char *kind, const struct field_table *t)
{
    struct buf rows;
    bool has;

    buf_init(&rows, EXPLAIN_TABLE_BYTES_MAX);
    explain_lines(t, kind, "", EXPLAIN_ADVANCED, &rows);
    has = rows.n > 0;
    buf_deinit(&rows);
    return has;
}

static void explain_section(const char *kind, const struct field_table *t, enum explain_page page,
                            struct buf *out)
{
    const char *title = t == &node_table ? "Configuration of a node" : kind;
    const char *anchor = t == &node_table ? "configuration-of-a-node" : kind;
    const bool has_advanced = explain_has_advanced(kind, t);

    if (page == EXPLAIN_ADVANCED && !has_advanced) {
        return;
    }
    buf_printf(out, "\n## %s\n\n%s\n", title, t->doc);
    if (page == EXPLAIN_ADVANCED) {
        buf_printf(out, "Start with its [common settings](configuration.md#%s).\n", anchor);
    } else if (has_advanced) {
        buf_printf(out, "It also has [advanced settings](advanced-configuration.md#%s).\n", anchor);
    }
    if (t->n > 0) {
        buf_add_str(out, "\n| Field | Value | Description |\n|---|---|---|\n");
        explain_lines(t, kind, "", page, out);
    }
    explain_section_rules(kind, page, out);
}

void explain_add_reference(enum explain_page page, struct buf *out)
{
    static const char *const introductions[] = {
        [EXPLAIN_COMMON] =
            "# Configuration reference\n\n"
            "This page lists the common fields of a cluster file (`quoratectl apply -f FILE`) and "
            "of the node configuration\n(`quorated --config FILE`). [Advanced configuration]"
            "(advanced-configuration.md) has the others, and the vendors.\n`quoratectl explain "
            "budget.window` shows the same text, and `quoratectl schema` prints a JSON Schema for "
            "editors.\n\n"
            "Common spellings are accepted where they are unambiguous: `500 USD`, `\"600\"`, "
            "`yes`, `Month`, `10 minutes`,\n`europe/berlin`, and a single string for a list of "
            "one. `targets[].model` is a field of each item of `targets`.\n\n"
            "A *decimal* is a number such as 12.5 that is not negative and has no exponent. A "
            "*count* is a whole number from 0 to\n549755813888, and a *duration* is written like "
            "`3s`.\n",
        [EXPLAIN_ADVANCED] =
            "# Advanced configuration\n\n"
            "Most clusters need none of these fields. The [configuration reference]"
            "(configuration.md) has the common ones, and defines the types of values.\n",
    };

    buf_add_str(out, introductions[page]);
    for (int k = 0; k < KIND_N_; k++) {
        explain_section(kind_name((enum kind)k), kind_table((enum kind)k), page, out);
    }
    explain_section("node", &node_table, page, out);
    if (page == EXPLAIN_ADVANCED) {
        explain_vendors(out);
    }
}

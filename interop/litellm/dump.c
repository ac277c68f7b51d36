/* A COPY line names a table and its columns, the rows follow, and "\." ends them. Text between
 * tables is ignored. A row with the wrong number of fields, or a table without an end, means that
 * the dump is corrupt or truncated. */
#include "interop/litellm/dump.h"

#define DUMP_COLUMNS_MAX 200

struct dump {
    struct slice text; /* The input that has not been read yet. */
    size_t line;
    struct jsonw w;
    struct slice columns[DUMP_COLUMNS_MAX];
    size_t n_columns;
    struct buf field; /* The unescaped text of the current field. */
    struct errmsg *err;
};

static struct slice dump_line(struct dump *d)
{
    size_t n = slice_find(d->text, '\n');
    struct slice line = slice_of(d->text.p, n);

    n += n < d->text.n;
    d->text = slice_of(d->text.p + n, d->text.n - n);
    d->line++;
    if (slice_ends(line, SLICE("\r"))) {
        line.n--;
    }
    return line;
}

static int dump_fail(struct dump *d, const char *what)
{
    errmsg_set(d->err, "line %zu: %s", d->line, what);
    return Q_EPROTO;
}

/* --- table headers --- */

/* Consumes a quoted name, or an unquoted one that ends before a character of @ends. */
static struct slice dump_name(struct slice *s, const char *ends)
{
    struct slice name;
    size_t n = 0;

    *s = slice_trim(*s);
    if (slice_starts(*s, SLICE("\""))) {
        struct slice rest = slice_of(s->p + 1, s->n - 1);
        n = slice_find(rest, '"');
        name = slice_of(rest.p, n);
        n += n < rest.n;
        *s = slice_of(rest.p + n, rest.n - n);
        return name;
    }
    while (n < s->n && strchr(ends, s->p[n]) == NULL) {
        n++;
    }
    name = slice_trim(slice_of(s->p, n));
    *s = slice_of(s->p + n, s->n - n);
    return name;
}

/* Parses a line such as: COPY public."LiteLLM_TeamTable" (team_id, "a b") FROM stdin; */
static bool dump_header(struct dump *d, struct slice line, struct slice *ret_table)
{
    struct slice name;

    if (!slice_starts(line, SLICE("COPY ")) || !slice_ends(line, SLICE(" FROM stdin;"))) {
        return false;
    }
    line = slice_of(line.p + 5, line.n - 5);
    name = dump_name(&line, ". (");
    if (slice_starts(line, SLICE("."))) { /* The first name was the schema. */
        line = slice_of(line.p + 1, line.n - 1);
        name = dump_name(&line, " (");
    }
    *ret_table = name;
    d->n_columns = 0;
    line = slice_trim(line);
    while (line.n > 0 && (line.p[0] == '(' || line.p[0] == ',') &&
           d->n_columns < DUMP_COLUMNS_MAX) {
        line = slice_of(line.p + 1, line.n - 1);
        d->columns[d->n_columns++] = dump_name(&line, ",)");
        line = slice_trim(line);
    }
    return slice_starts(line, SLICE(")"));
}

/* --- rows --- */

static int dump_digit(char c, int base)
{
    int v = c >= '0' && c <= '9'   ? c - '0'
            : c >= 'a' && c <= 'f' ? c - 'a' + 10
            : c >= 'A' && c <= 'F' ? c - 'A' + 10
                                   : base;

    return v < base ? v : -1;
}

/* Decodes what follows a backslash (a letter, 101 or x41) and returns its length. */
static size_t dump_escape(struct slice s, struct buf *out)
{
    static const char from[] = "bfnrtv", to[] = "\b\f\n\r\t\v";
    const char *letter = s.n > 0 && s.p[0] != 0 ? strchr(from, s.p[0]) : NULL;
    int base = s.n > 0 && s.p[0] == 'x' ? 16 : 8, v = 0;
    size_t begin = base == 16, n = begin, max = begin + (base == 16 ? 2 : 3);

    if (s.n == 0) {
        buf_add_u8(out, '\\');
        return 0;
    }
    if (letter != NULL) {
        buf_add_u8(out, (uint8_t)to[letter - from]);
        return 1;
    }
    while (n < max && n < s.n && dump_digit(s.p[n], base) >= 0) {
        v = v * base + dump_digit(s.p[n++], base);
    }
    buf_add_u8(out, n > begin ? (uint8_t)v : (uint8_t)s.p[0]);
    return n > begin ? n : 1;
}

static void dump_field(struct dump *d, struct slice column, struct slice text)
{
    if (slice_eq(text, SLICE("\\N"))) {
        return;
    }
    buf_clear(&d->field);
    for (size_t i = 0; i < text.n; i++) {
        if (text.p[i] == '\\') {
            i += dump_escape(slice_of(text.p + i + 1, text.n - i - 1), &d->field);
        } else {
            buf_add_u8(&d->field, (uint8_t)text.p[i]);
        }
    }
    jsonw_key_slice(&d->w, column);
    jsonw_slice(&d->w, buf_slice(&d->field));
}

static int dump_row(struct dump *d, struct slice line)
{
    size_t n = 0;
    bool more = true;

    jsonw_obj(&d->w);
    while (more && n < d->n_columns) {
        size_t end = slice_find(line, '\t');
        more = end < line.n;
        dump_field(d, d->columns[n++], slice_of(line.p, end));
        line = slice_of(line.p + end + more, line.n - end - more);
    }
    jsonw_obj_end(&d->w);
    return more || n < d->n_columns
               ? dump_fail(d, "the number of fields does not match the table's columns")
               : 0;
}

static int dump_table(struct dump *d, struct slice table, bool wanted)
{
    int rv = 0;

    if (wanted) {
        jsonw_key_slice(&d->w, table);
        jsonw_arr(&d->w);
    }
    while (rv == 0) {
        struct slice line;
        if (d->text.n == 0) {
            return dump_fail(d, "the file ends in the middle of a table; create the dump again");
        }
        line = dump_line(d);
        if (slice_eq(line, SLICE("\\."))) {
            break;
        }
        rv = wanted ? dump_row(d, line) : 0;
    }
    if (wanted) {
        jsonw_arr_end(&d->w);
    }
    return rv;
}

int dump_parse(struct slice text, struct slice prefix, struct buf *out, struct errmsg *err)
{
    struct dump d = {.text = text, .err = err};
    struct slice table = {"", 0};
    bool is_open = false; /* pg_dump's first comment has come, but not its last. */
    int rv = 0;

    buf_init(&d.field, text.n + 1);
    jsonw_init(&d.w, out);
    jsonw_obj(&d.w);
    while (rv == 0 && d.text.n > 0) {
        const struct slice line = dump_line(&d);
        if (dump_header(&d, line, &table)) {
            rv = dump_table(&d, table, slice_starts(table, prefix));
        } else if (slice_eq(slice_trim(line), SLICE("\\."))) {
            rv = dump_fail(&d, "this table's COPY line was altered; create the dump again");
        } else if (slice_starts(line, SLICE("-- PostgreSQL database dump"))) {
            is_open = !slice_ends(line, SLICE(" complete"));
        }
    }
    if (rv == 0 && is_open) {
        rv = dump_fail(&d, "the file ends before the dump is complete; create the dump again");
    }
    jsonw_obj_end(&d.w);
    buf_deinit(&d.field);
    return rv;
}

bool dump_next_element(struct slice *array, struct buf *out)
{
    struct slice s = *array;
    bool quoted;

    buf_clear(out);
    if (s.n < 2 || (s.p[0] != '{' && s.p[0] != ',') || s.p[1] == '}') {
        return false;
    }
    s = slice_of(s.p + 1, s.n - 1);
    quoted = s.p[0] == '"';
    s = slice_of(s.p + quoted, s.n - quoted);
    while (s.n > 0 && (quoted ? s.p[0] != '"' : s.p[0] != ',' && s.p[0] != '}')) {
        size_t skip = s.p[0] == '\\' && s.n > 1;
        buf_add_u8(out, (uint8_t)s.p[skip]);
        s = slice_of(s.p + skip + 1, s.n - skip - 1);
    }
    quoted = quoted && s.n > 0;
    *array = slice_of(s.p + quoted, s.n - quoted);
    return true;
}

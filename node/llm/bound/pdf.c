/* Readers differ in which version of an object they use and in how they repair a file. So this one
 * ignores the cross-reference table, reads every object that it can find, and takes the most
 * expensive wherever a number or a name could mean several.
 *
 *   find the objects -> unpack object streams -> find the longest text of a glyph -> walk the pages
 *
 * If it cannot read something that it needs, the file fails and the remaining steps do nothing. */
#include "node/llm/bound/pdf.h"

#include "base/arena.h"
#include "base/check.h"
#include "base/strmap.h"
#include "node/llm/bound/pdf_syntax.h"

#define PDF_VALUES_MAX  200000
#define PDF_DEPTH_MAX   64
#define PDF_GLYPH_BYTES 3 /* In UTF-8, for a byte of a string in a standard encoding. */

struct pdf_cost {
    int64_t pages, text;
};

struct pdf_value {
    enum pdf_kind kind;
    int64_t number;          /* Of a word or a reference; the length of a string. */
    struct slice name;       /* Of a name. */
    struct slice key;        /* In a dictionary. */
    struct slice stream;     /* After a dictionary: the file from the start of its data on. */
    struct pdf_value *first; /* The items of an array or a dictionary. */
    struct pdf_value *next;
    struct pdf_value *alias; /* The next value in its group. */
};

/* The versions of an object, or the values that a key has anywhere in the file. */
struct pdf_group {
    struct pdf_value *first;
    enum { PDF_UNSEEN, PDF_VISITING, PDF_MEASURED } mark;
    bool searched; /* It has been searched for long glyphs. */
    struct pdf_cost cost;
};

struct pdf {
    struct slice file;
    struct arena arena;
    struct strmap objects, keys; /* Of struct pdf_group. */
    size_t work, n_values;
    unsigned depth;
    int64_t glyph_bytes; /* The most text that one byte of a string stands for. */
    int64_t strings;     /* The bytes of all strings outside of content streams. */
    bool failed;
};

static bool pdf_spend(struct pdf *p, size_t bytes)
{
    p->failed = p->failed || bytes > p->work;
    p->work -= bytes < p->work ? bytes : p->work;
    return !p->failed;
}

static struct pdf_token pdf_token(struct pdf *p, struct slice *rest)
{
    size_t before = rest->n;
    struct pdf_token t = p->failed ? (struct pdf_token){PDF_END, SLICE("")} : pdf_next(rest);

    (void)pdf_spend(p, before - rest->n);
    return t;
}

static bool pdf_is_word(struct pdf_token t, const char *word)
{
    return t.kind == PDF_WORD && slice_eq(t.text, slice_str(word));
}

/* Returns -1 unless @t is a plain, non-negative integer. */
static int64_t pdf_integer(struct pdf_token t)
{
    uint64_t n;

    return t.kind == PDF_WORD && scan_u64(t.text, INT32_MAX, &n) == 0 ? (int64_t)n : -1;
}

/* --- objects --- */

static void pdf_group_add(struct pdf *p, struct strmap *map, struct slice id, struct pdf_value *v)
{
    struct pdf_group *g = strmap_get(map, id);

    if (g == NULL) {
        g = arena_zalloc(&p->arena, sizeof *g);
        (void)strmap_put(map, id, g);
    }
    v->alias = g->first;
    g->first = v;
}

static struct slice pdf_number_id(const int64_t *number)
{
    return slice_of((const char *)number, sizeof *number);
}

static struct pdf_group *pdf_target(const struct pdf *p, const struct pdf_value *ref)
{
    return strmap_get(&p->objects, pdf_number_id(&ref->number));
}

static struct pdf_value *pdf_first_of(const struct pdf_group *g)
{
    return g != NULL ? g->first : NULL;
}

static struct slice pdf_keep_name(struct pdf *p, struct slice text)
{
    char name[PDF_NAME_BYTES];

    return arena_slice(&p->arena, pdf_name(text, name));
}

/* Cuts "0 R" off @rest if it follows. */
static bool pdf_read_reference(struct pdf *p, struct slice *rest)
{
    struct slice ahead = *rest;
    bool found = pdf_integer(pdf_token(p, &ahead)) >= 0 && pdf_is_word(pdf_token(p, &ahead), "R");

    *rest = found ? ahead : *rest;
    return found;
}

static void pdf_read_items(struct pdf *p, struct slice *rest, struct pdf_value *parent);

/* Reads the value that starts with @t. */
static void pdf_read_value(struct pdf *p, struct pdf_token t, struct slice *rest,
                           struct pdf_value *v)
{
    *v = (struct pdf_value){.kind = t.kind, .number = pdf_integer(t)};
    switch (t.kind) {
    case PDF_WORD:
        v->kind = v->number >= 0 && pdf_read_reference(p, rest) ? PDF_REF : PDF_WORD;
        p->failed = p->failed || pdf_is_word(t, "R"); /* The number before it was unusual. */
        break;
    case PDF_NAME:
        v->name = pdf_keep_name(p, t.text);
        break;
    case PDF_STRING:
    case PDF_HEX:
        v->number = (int64_t)pdf_string_bytes(t);
        p->strings += v->number;
        break;
    case PDF_ARRAY:
    case PDF_DICT:
        p->failed = p->failed || p->depth == PDF_DEPTH_MAX;
        p->depth++;
        pdf_read_items(p, rest, v);
        p->depth--;
        break;
    case PDF_END:
    case PDF_ARRAY_END:
    case PDF_DICT_END:
    case PDF_REF:
        p->failed = true;
        break;
    }
}

static struct pdf_value *pdf_keep(struct pdf *p, const struct pdf_value *v)
{
    p->failed = p->failed || ++p->n_values > PDF_VALUES_MAX;
    return arena_dup(&p->arena, v, sizeof *v);
}

static void pdf_read_items(struct pdf *p, struct slice *rest, struct pdf_value *parent)
{
    bool dict = parent->kind == PDF_DICT;
    struct pdf_value **end = &parent->first, item;

    while (!p->failed) {
        struct pdf_token t = pdf_token(p, rest);
        if (t.kind == (dict ? PDF_DICT_END : PDF_ARRAY_END)) {
            return;
        }
        p->failed = p->failed || (dict && t.kind != PDF_NAME);
        pdf_read_value(p, dict ? pdf_token(p, rest) : t, rest, &item);
        if (!dict && item.kind == PDF_WORD) {
            continue; /* Lists of numbers are long, and never needed. */
        }
        *end = pdf_keep(p, &item);
        if (dict) {
            (*end)->key = pdf_keep_name(p, t.text);
            pdf_group_add(p, &p->keys, (*end)->key, *end);
        }
        end = &(*end)->next;
    }
}

/* Reads the object at the start of @rest, and notes where its stream begins. */
static void pdf_read_object(struct pdf *p, int64_t number, struct slice rest, bool in_file)
{
    struct pdf_value v;

    pdf_read_value(p, pdf_token(p, &rest), &rest, &v);
    if (v.kind == PDF_DICT && in_file) {
        struct pdf_token t = pdf_token(p, &rest);
        if (t.kind == PDF_WORD && slice_starts(t.text, SLICE("stream"))) {
            const size_t before = (size_t)(rest.p - t.text.p) - strlen("stream");
            const struct slice s = slice_widen(rest, before, 0);
            size_t at = slice_starts(s, SLICE("\r"));
            at += at < s.n && s.p[at] == '\n';
            v.stream = slice_of(s.p + at, s.n - at);
        }
    }
    pdf_group_add(p, &p->objects, pdf_number_id(&number), pdf_keep(p, &v));
}

/* Reads the integer that ends, but for spaces, at *@at, and moves *@at to its start. */
static int64_t pdf_integer_before(struct slice file, size_t *at)
{
    size_t end;

    while (*at > 0 && pdf_is_space(file.p[*at - 1])) {
        --*at;
    }
    for (end = *at; *at > 0 && file.p[*at - 1] >= '0' && file.p[*at - 1] <= '9';) {
        --*at;
    }
    return pdf_integer((struct pdf_token){PDF_WORD, slice_of(file.p + *at, end - *at)});
}

static struct slice pdf_from(struct slice s, size_t at)
{
    return at < s.n ? slice_of(s.p + at, s.n - at) : slice_of(s.p + s.n, 0);
}

/* This also looks inside strings and streams, because a cross-reference may point there. */
static void pdf_find_objects(struct pdf *p)
{
    for (size_t at = 0; !p->failed; at += strlen("obj")) {
        struct slice rest;
        int64_t number;
        size_t before;
        at += slice_search(pdf_from(p->file, at), SLICE("obj"));
        if (at >= p->file.n) {
            return;
        }
        before = at;
        rest = pdf_from(p->file, at + strlen("obj"));
        number =
            pdf_integer_before(p->file, &before) >= 0 ? pdf_integer_before(p->file, &before) : -1;
        if (number >= 0) {
            pdf_read_object(p, number, rest, true);
        } else if (pdf_token(p, &rest).kind == PDF_DICT) {
            p->failed = true; /* It is an object, but its number is unusual. */
        }
    }
}

/* Returns NULL if @dict lacks @key. Readers disagree about a key that is given twice. */
static const struct pdf_value *pdf_get(struct pdf *p, const struct pdf_value *dict, const char *key)
{
    const struct pdf_value *found = NULL;

    for (const struct pdf_value *v = dict->first; v != NULL && pdf_spend(p, 1); v = v->next) {
        if (slice_eq(v->key, slice_str(key))) {
            p->failed = p->failed || found != NULL;
            found = v;
        }
    }
    return found;
}

static bool pdf_is(struct pdf *p, const struct pdf_value *dict, const char *key, const char *name)
{
    const struct pdf_value *v = pdf_get(p, dict, key);

    return v != NULL && slice_eq(v->name, slice_str(name));
}

/* Returns the largest integer that @v may stand for, or -1. */
static int64_t pdf_largest(struct pdf *p, const struct pdf_value *v)
{
    int64_t most = -1;

    if (v == NULL || v->kind != PDF_REF) {
        return v != NULL && v->kind == PDF_WORD ? v->number : -1;
    }
    for (v = pdf_first_of(pdf_target(p, v)); v != NULL && pdf_spend(p, 1); v = v->alias) {
        most = v->kind == PDF_WORD && v->number > most ? v->number : most;
    }
    return most;
}

/* --- streams --- */

/* Leaves the data of the stream @dict in @out, which the caller frees in any case. */
static void pdf_decode(struct pdf *p, const struct pdf_value *dict, struct buf *out)
{
    const struct pdf_value *filter = pdf_get(p, dict, "Filter");
    const struct pdf_value *options = pdf_get(p, dict, "DecodeParms");
    int64_t length = pdf_largest(p, pdf_get(p, dict, "Length"));
    size_t stated = length > 0 ? (size_t)length : 0;
    /* Readers go by the stated length or by the keyword, so the later of them counts. */
    size_t end = stated + slice_search(pdf_from(dict->stream, stated), SLICE("endstream"));
    struct slice data = slice_of(dict->stream.p, end < dict->stream.n ? end : dict->stream.n);

    buf_init(out, p->work);
    p->failed = p->failed || pdf_get(p, dict, "F") != NULL || /* The data is in another file. */
                (options != NULL && (options->first != NULL || options->kind == PDF_REF));
    if (!pdf_spend(p, data.n) || slice_trim(data).n == 0) {
        return;
    }
    buf_add_slice(out, data);
    filter = filter != NULL && filter->kind == PDF_ARRAY ? filter->first : filter;
    for (; filter != NULL && !p->failed; filter = filter->key.n == 0 ? filter->next : NULL) {
        struct buf packed = *out;
        buf_init(out, p->work);
        p->failed = packed.n == 0 || !pdf_unfilter(filter->name, buf_slice(&packed), out);
        (void)pdf_spend(p, out->n);
        buf_deinit(&packed);
    }
}

/* The stream starts with a number and an offset for each of its objects. */
static void pdf_unpack_objects(struct pdf *p, const struct pdf_value *dict)
{
    int64_t first = pdf_largest(p, pdf_get(p, dict, "First"));
    int64_t n = pdf_largest(p, pdf_get(p, dict, "N"));
    struct slice index;
    struct buf data;

    pdf_decode(p, dict, &data);
    index = buf_slice(&data);
    p->failed = p->failed || first < 0 || n < 0 || (n > 0 && data.n == 0);
    for (int64_t i = 0; i < n && !p->failed; i++) {
        int64_t number = pdf_integer(pdf_token(p, &index));
        int64_t offset = pdf_integer(pdf_token(p, &index));
        p->failed = p->failed || number < 0 || offset < 0;
        if (!p->failed) {
            pdf_read_object(p, number, pdf_from(buf_slice(&data), (size_t)(first + offset)), false);
        }
    }
    buf_deinit(&data);
}

/* Calls @visit for each version of each object that is a dictionary. It may add objects. */
static void pdf_each_dict(struct pdf *p,
                          void (*visit)(struct pdf *, const struct pdf_value *, void *), void *arg)
{
    const struct strmap_entry *e;

    for (size_t i = 0; !p->failed && (e = strmap_next(&p->objects, &i)) != NULL;) {
        for (const struct pdf_value *v = pdf_first_of(e->value); v != NULL; v = v->alias) {
            if (v->kind == PDF_DICT) {
                visit(p, v, arg);
            }
        }
    }
}

static void pdf_visit_container(struct pdf *p, const struct pdf_value *dict, void *arg)
{
    (void)arg;
    if (dict->stream.p != NULL && pdf_get(p, dict, "First") != NULL) {
        pdf_unpack_objects(p, dict);
    }
}

/* --- glyphs that stand for several characters --- */

static void pdf_glyph_is(struct pdf *p, size_t bytes)
{
    p->glyph_bytes = (int64_t)bytes > p->glyph_bytes ? (int64_t)bytes : p->glyph_bytes;
}

static void pdf_read_unicode_map(struct pdf *p, const struct pdf_value *dict)
{
    bool mapping = false;
    struct pdf_token t;
    struct slice rest;
    struct buf data;

    pdf_decode(p, dict, &data);
    rest = data.n > 0 ? buf_slice(&data) : SLICE("");
    while ((t = pdf_token(p, &rest)).kind != PDF_END) {
        if (t.kind == PDF_WORD && slice_search(t.text, SLICE("bf")) < t.text.n) {
            mapping = !slice_starts(t.text, SLICE("endbf"));
        } else if (mapping && (t.kind == PDF_STRING || t.kind == PDF_HEX)) {
            pdf_glyph_is(p, pdf_utf8_bytes(t));
        }
    }
    buf_deinit(&data);
}

/* @v is a font's ToUnicode map, or its list of glyph names, such as f_f_i or uni00660069. */
static void pdf_find_long_glyphs(struct pdf *p, const struct pdf_value *v)
{
    struct pdf_group *g = v->kind == PDF_REF ? pdf_target(p, v) : NULL;

    p->failed = p->failed || p->depth == PDF_DEPTH_MAX;
    if (p->failed) {
        return;
    }
    p->depth++;
    if (g != NULL && !g->searched) {
        g->searched = true;
        for (v = g->first; v != NULL; v = v->alias) {
            pdf_find_long_glyphs(p, v);
        }
    } else if (v->stream.p != NULL) {
        pdf_read_unicode_map(p, v);
    } else if (v->kind == PDF_ARRAY) {
        for (v = v->first; v != NULL; v = v->next) {
            pdf_find_long_glyphs(p, v);
        }
    } else if (v->kind == PDF_NAME && slice_find(v->name, '_') < v->name.n) {
        pdf_glyph_is(p, v->name.n);
    } else if (v->kind == PDF_NAME && slice_starts(v->name, SLICE("uni"))) {
        pdf_glyph_is(p, v->name.n / 4 * PDF_GLYPH_BYTES);
    }
    p->depth--;
}

/* --- pages and their text --- */

static struct pdf_cost pdf_measure(struct pdf *p, const struct pdf_value *v);

static void pdf_add(struct pdf *p, struct pdf_cost *to, int64_t pages, int64_t text)
{
    p->failed = p->failed || pages > PDF_PAGES_MAX - to->pages || text > PDF_TEXT_MAX - to->text;
    if (!p->failed) {
        to->pages += pages;
        to->text += text;
    }
}

static struct pdf_cost pdf_max(struct pdf_cost a, struct pdf_cost b)
{
    return (struct pdf_cost){a.pages > b.pages ? a.pages : b.pages,
                             a.text > b.text ? a.text : b.text};
}

/* Returns the cost of the most expensive value in @g, which may be NULL. */
static struct pdf_cost pdf_measure_group(struct pdf *p, struct pdf_group *g)
{
    if (g == NULL) {
        return (struct pdf_cost){0, 0};
    }
    p->failed = p->failed || g->mark == PDF_VISITING; /* It contains itself. */
    if (g->mark == PDF_UNSEEN) {
        g->mark = PDF_VISITING;
        for (const struct pdf_value *v = g->first; v != NULL; v = v->alias) {
            g->cost = pdf_max(g->cost, pdf_measure(p, v));
        }
        g->mark = PDF_MEASURED;
    }
    return g->cost;
}

/* Every string counts as text, followed by a space. `Do` draws the object of the name before it. */
static struct pdf_cost pdf_measure_content(struct pdf *p, const struct pdf_value *dict)
{
    struct slice rest, operand = SLICE("");
    struct pdf_cost cost = {0, 0};
    char name[PDF_NAME_BYTES];
    bool has_image = false;
    struct pdf_token t;
    struct buf data;

    pdf_decode(p, dict, &data);
    rest = data.n > 0 ? buf_slice(&data) : SLICE("");
    while ((t = pdf_token(p, &rest)).kind != PDF_END) {
        if (t.kind == PDF_STRING || t.kind == PDF_HEX) {
            pdf_add(p, &cost, 0, (int64_t)pdf_string_bytes(t) * p->glyph_bytes + 1);
        } else if (t.kind == PDF_NAME) {
            operand = t.text;
        } else if (pdf_is_word(t, "Do")) {
            p->failed = p->failed || operand.n == 0; /* The name is in the previous stream. */
            pdf_add(p, &cost, 0,
                    pdf_measure_group(p, strmap_get(&p->keys, pdf_name(operand, name))).text);
        } else if (pdf_is_word(t, "ID")) {
            /* Where an inline image ends is a guess, so all that follows also counts as text. */
            pdf_add(p, &cost, 0, has_image ? 0 : (int64_t)rest.n * p->glyph_bytes);
            has_image = true;
            rest = pdf_from(rest, slice_search(rest, SLICE("EI")));
        }
    }
    buf_deinit(&data);
    return cost;
}

/* A dictionary counts as a page unless it has children. Only those reached through `Kids` add up,
 * so annotations and the like do not. */
static struct pdf_cost pdf_measure_dict(struct pdf *p, const struct pdf_value *dict)
{
    static const char *const drawn[] = {"Contents", "Annots", "AP", "N", "V"};
    const struct pdf_value *kids = pdf_get(p, dict, "Kids");
    struct pdf_cost cost = kids != NULL ? pdf_measure(p, kids) : (struct pdf_cost){1, 0};

    if (kids != NULL) { /* Some readers believe the stated number. */
        int64_t stated = pdf_largest(p, pdf_get(p, dict, "Count"));
        pdf_add(p, &cost, stated > cost.pages ? stated - cost.pages : 0, 0);
    }
    for (size_t i = 0; i < ARRAY_LEN(drawn); i++) {
        const struct pdf_value *v = pdf_get(p, dict, drawn[i]);
        pdf_add(p, &cost, 0, v != NULL ? pdf_measure(p, v).text : 0);
    }
    return cost;
}

static struct pdf_cost pdf_measure(struct pdf *p, const struct pdf_value *v)
{
    struct pdf_cost cost = {0, 0};

    p->failed = p->failed || p->depth == PDF_DEPTH_MAX;
    if (!pdf_spend(p, 1)) {
        return cost;
    }
    p->depth++;
    if (v->kind == PDF_REF) {
        cost = pdf_measure_group(p, pdf_target(p, v));
    } else if (v->stream.p != NULL) {
        cost = pdf_is(p, v, "Subtype", "Image") ? cost : pdf_measure_content(p, v);
        p->failed = p->failed || pdf_get(p, v, "Kids") != NULL || pdf_get(p, v, "Contents") != NULL;
    } else if (v->kind == PDF_DICT) {
        cost = pdf_measure_dict(p, v);
    } else if (v->kind == PDF_STRING || v->kind == PDF_HEX) {
        cost.text = v->number * PDF_GLYPH_BYTES + 1;
    }
    for (v = v->kind == PDF_ARRAY ? v->first : NULL; v != NULL; v = v->next) {
        struct pdf_cost item = pdf_measure(p, v);
        pdf_add(p, &cost, item.pages, item.text);
    }
    p->depth--;
    return cost;
}

/* A reader that finds the page tree broken takes every page in the file. */
static void pdf_visit_page(struct pdf *p, const struct pdf_value *dict, void *sum)
{
    if (pdf_is(p, dict, "Type", "Page")) {
        struct pdf_cost page = pdf_measure(p, dict);
        pdf_add(p, sum, page.pages, page.text);
    }
}

bool pdf_parse(struct slice file, size_t *work, struct pdf_size *ret)
{
    static const char *const glyph_keys[] = {"ToUnicode", "Differences"};
    struct pdf p = {.file = file, .work = *work, .glyph_bytes = PDF_GLYPH_BYTES};
    struct pdf_cost cost = {0, 0};

    if (slice_search(slice_of(file.p, file.n < 1024 ? file.n : 1024), SLICE("%PDF-")) >=
            (file.n < 1024 ? file.n : 1024) ||
        slice_search(file, SLICE("/Encrypt")) < file.n) {
        return false;
    }
    arena_init(&p.arena, NULL);
    strmap_init(&p.objects);
    strmap_init(&p.keys);
    pdf_find_objects(&p);
    pdf_each_dict(&p, pdf_visit_container, NULL);
    for (size_t i = 0; i < ARRAY_LEN(glyph_keys); i++) {
        const struct pdf_value *v = pdf_first_of(strmap_get(&p.keys, slice_str(glyph_keys[i])));
        for (; v != NULL; v = v->alias) {
            pdf_find_long_glyphs(&p, v);
        }
    }
    pdf_each_dict(&p, pdf_visit_page, &cost);
    cost = pdf_max(cost, pdf_measure_group(&p, strmap_get(&p.keys, SLICE("Pages"))));
    /* Titles, alternative texts and form values may be extracted too. */
    pdf_add(&p, &cost, 0, p.strings * PDF_GLYPH_BYTES);
    strmap_deinit(&p.objects);
    strmap_deinit(&p.keys);
    arena_deinit(&p.arena);
    *work = p.work;
    if (p.failed || cost.pages == 0) {
        return false;
    }
    *ret = (struct pdf_size){cost.pages, cost.text};
    return true;
}

/* Reads the text syntax of filters, by recursive descent:
 *
 *     any    = all {"or" all}
 *     all    = {["and"] factor}
 *     factor = "not" factor | ["any"] "(" any ")" | word [operator (word | "(" words ")")] */
#include "base/check.h"
#include "node/telemetry/model/predicate.h"

#define SPACES    " \t\r\n"
#define WORD_ENDS SPACES "()\""

struct cursor {
    struct predicate_reader *r;
    struct slice text;
    size_t at;
    enum query_source source; /* Of the term that is being read. */
};
struct word {
    struct slice text;
    bool quoted;
};

static struct predicate *text_or(struct cursor *c, enum query_source source, unsigned depth);

static bool text_at(const struct cursor *c, size_t ahead, const char *set)
{
    return c->at + ahead < c->text.n && c->text.p[c->at + ahead] != 0 &&
           strchr(set, c->text.p[c->at + ahead]) != NULL;
}

static struct slice text_rest(struct cursor *c)
{
    while (text_at(c, 0, SPACES)) {
        c->at++;
    }
    return slice_of(c->text.p + c->at, c->text.n - c->at);
}

static struct predicate *text_fail(const struct cursor *c, const char *expected)
{
    errmsg_set(c->r->err, "The filter needs %s at character %zu.%s", expected, c->at + 1,
               text_at(c, 0, "'") ? " Use double quotes." : "");
    return NULL;
}

static bool text_take(struct cursor *c, const char *symbol)
{
    bool is = slice_starts(text_rest(c), slice_str(symbol));

    c->at += is ? strlen(symbol) : 0;
    return is;
}

/* Returns whether @keyword comes next, followed by one of @then or by the end. */
static bool text_has_keyword(struct cursor *c, const char *keyword, const char *then)
{
    const struct slice rest = text_rest(c), word = slice_str(keyword);

    return rest.n >= word.n && slice_ieq(slice_of(rest.p, word.n), word) &&
           (rest.n == word.n ? then[1] != 0 : text_at(c, word.n, then));
}

static bool text_keyword(struct cursor *c, const char *keyword, const char *then)
{
    bool is = text_has_keyword(c, keyword, then);

    c->at += is ? strlen(keyword) : 0;
    return is;
}

static bool text_word(struct cursor *c, const char *ends, struct word *ret)
{
    const struct slice rest = text_rest(c);
    yyjson_doc *doc;
    size_t n = 0;
    bool ok;

    ret->quoted = text_at(c, 0, "\"");
    if (text_at(c, 0, "'")) {
        return false; /* It would silently become a part of the value. */
    }
    if (!ret->quoted) {
        while (n < rest.n && !text_at(c, n, ends)) {
            n++;
        }
        ret->text = slice_of(rest.p, n);
        c->at += n;
        return n > 0;
    }
    for (n = 1; n < rest.n && rest.p[n] != '"';) {
        n += rest.p[n] == '\\' ? 2 : 1;
    }
    ok = n < rest.n && json_parse(slice_of(rest.p, n + 1), &doc, NULL) == 0;
    if (ok) {
        ret->text = arena_slice(c->r->arena, json_slice(yyjson_doc_get_root(doc)));
        yyjson_doc_free(doc);
        c->at += n + 1;
    }
    return ok;
}

static bool word_is_pattern(const struct word *w)
{
    return !w->quoted && slice_find(w->text, '*') < w->text.n;
}

/* The log has addresses in lower case. Returns false unless @text is another spelling of one. */
static bool text_lower_address(struct cursor *c, const struct operand *o, struct slice text,
                               struct value *ret)
{
    char *lower;

    if (o->field->tag != QUERY_TAG_user || slice_find(text, '@') == text.n) {
        return false;
    }
    lower = arena_alloc(c->r->arena, text.n);
    for (size_t i = 0; i < text.n; i++) {
        lower[i] = (char)(text.p[i] >= 'A' && text.p[i] <= 'Z' ? text.p[i] | 0x20 : text.p[i]);
    }
    *ret = (struct value){.type = VALUE_TEXT, .text = slice_of(lower, text.n)};
    return !slice_eq(ret->text, text);
}

static struct predicate *text_term(struct cursor *c, const struct operand *o, const char *op,
                                   const struct word *w)
{
    struct value *v = arena_alloc(c->r->arena, 2 * sizeof *v);

    *v = (struct value){.type = VALUE_TEXT, .text = w->text};
    if (strcmp(op, "eq") == 0 && word_is_pattern(w)) {
        op = w->text.n == 1 ? "exists" : "like";
    } else if (strcmp(op, "eq") == 0 && text_lower_address(c, o, w->text, &v[1])) {
        return predicate_term(c->r, o, c->source, SLICE("in"), v, 2);
    }
    return predicate_term(c->r, o, c->source, slice_str(op), v, strcmp(op, "exists") != 0);
}

struct predicate *predicate_equals(struct predicate_reader *r, const struct operand *o,
                                   enum query_source source, struct slice value)
{
    return text_term(&(struct cursor){.r = r, .source = source}, o, "eq",
                     &(struct word){.text = value});
}

/* Reads the values of a set, after its parenthesis. Patterns become terms of their own. */
static struct predicate *text_set(struct cursor *c, const struct operand *o)
{
    struct predicate *p = predicate_node(c->r, PREDICATE_OR, FROM_RECORDS, 0), **end = &p->first;
    struct buf values;
    struct word w;
    bool ok;

    buf_init(&values, PREDICATE_VALUES_MAX * sizeof(struct value));
    do {
        ok = text_word(c, WORD_ENDS ",", &w) || text_fail(c, "a value") != NULL;
        if (ok && word_is_pattern(&w)) {
            *end = text_term(c, o, "eq", &w);
            ok = *end != NULL;
            end = ok ? &(*end)->next : end;
        } else if (ok) {
            struct value v[2] = {{.type = VALUE_TEXT, .text = w.text}};

            buf_add(&values, v, text_lower_address(c, o, w.text, &v[1]) ? sizeof v : sizeof v[0]);
        }
    } while (ok && !values.full && text_take(c, ","));
    if (ok && (values.full || !text_take(c, ")"))) {
        ok = text_fail(c, "a closing parenthesis") != NULL;
    }
    if (ok && values.n > 0) {
        *end = predicate_term(c->r, o, c->source, SLICE("in"),
                              arena_dup(c->r->arena, values.p, values.n),
                              values.n / sizeof(struct value));
        ok = *end != NULL;
    }
    buf_deinit(&values);
    return !ok ? NULL : p->first->next == NULL ? p->first : p;
}

static struct predicate *text_wrap(struct cursor *c, struct predicate *inner)
{
    struct predicate *p =
        inner != NULL ? predicate_node(c->r, PREDICATE_NOT, FROM_RECORDS, 0) : NULL;

    if (p != NULL) {
        p->first = inner;
    }
    return p;
}

static struct predicate *text_comparison(struct cursor *c, enum query_source source)
{
    static const struct {
        const char *symbol, *op;
    } ops[] = {{"!=", "eq"}, {"!~", "icontains"}, {">=", "gte"}, {"<=", "lte"},     {"==", "eq"},
               {"=", "eq"},  {">", "gt"},         {"<", "lt"},   {"~", "icontains"}};
    struct predicate *p;
    struct word name, w;
    struct operand o;
    size_t i = 0;

    c->source = source;
    if (!text_word(c, WORD_ENDS "=!<>~", &name)) {
        return text_fail(c, "a field or a text to search for");
    }
    while (i < ARRAY_LEN(ops) && !text_take(c, ops[i].symbol)) {
        i++;
    }
    if (!predicate_operand(c->r, i < ARRAY_LEN(ops) ? name.text : SLICE("text"), source, &o)) {
        return NULL;
    }
    if (i == ARRAY_LEN(ops)) {
        return text_term(c, &o, "icontains", &name);
    }
    if (strcmp(ops[i].op, "eq") == 0 && text_take(c, "(")) {
        p = text_set(c, &o);
    } else if (!text_at(c, 0, "=<>~") && text_word(c, WORD_ENDS, &w)) {
        p = text_term(c, &o, ops[i].op, &w);
    } else {
        return text_fail(c, "a value");
    }
    return ops[i].symbol[0] == '!' ? text_wrap(c, p) : p;
}

static struct predicate *text_factor(struct cursor *c, enum query_source source, unsigned depth)
{
    struct predicate *any = NULL, *p;

    if (depth > PREDICATE_DEPTH_MAX) {
        return predicate_node(c->r, PREDICATE_NOT, source, depth);
    }
    if (text_keyword(c, "not", WORD_ENDS)) {
        return text_wrap(c, text_factor(c, source, depth + 1));
    }
    if (text_keyword(c, "any", "(")) {
        any = predicate_node(c->r, PREDICATE_ANY, source, depth);
        if (any == NULL) {
            return NULL;
        }
        source = predicate_members(source);
    }
    if (!text_take(c, "(")) {
        return text_comparison(c, source);
    }
    p = text_or(c, source, depth + 1);
    if (p != NULL && !text_take(c, ")")) {
        return text_fail(c, "a closing parenthesis");
    }
    if (p != NULL && any != NULL) {
        any->first = p;
        return any;
    }
    return p;
}

static struct predicate *text_and(struct cursor *c, enum query_source source, unsigned depth)
{
    struct predicate *p = predicate_node(c->r, PREDICATE_AND, source, 0), **end = &p->first;

    do {
        *end = text_factor(c, source, depth);
        if (*end == NULL) {
            return NULL;
        }
        end = &(*end)->next;
    } while (text_keyword(c, "and", WORD_ENDS) ||
             (text_rest(c).n > 0 && !text_at(c, 0, ")") && !text_has_keyword(c, "or", WORD_ENDS)));
    return p->first->next == NULL ? p->first : p;
}

static struct predicate *text_or(struct cursor *c, enum query_source source, unsigned depth)
{
    struct predicate *p = predicate_node(c->r, PREDICATE_OR, source, 0), **end = &p->first;

    do {
        *end = text_and(c, source, depth);
        if (*end == NULL) {
            return NULL;
        }
        end = &(*end)->next;
    } while (text_keyword(c, "or", WORD_ENDS));
    return p->first->next == NULL ? p->first : p;
}

struct predicate *predicate_read_text(struct predicate_reader *r, struct slice text,
                                      enum query_source source, unsigned depth)
{
    struct cursor c = {r, text, 0, source};
    struct predicate *p;

    if (text.n == 0 || text_rest(&c).n == 0) {
        return predicate_node(r, PREDICATE_AND, source, depth);
    }
    p = text_or(&c, source, depth);
    return p != NULL && text_rest(&c).n > 0 ? text_fail(&c, "an opening parenthesis for the one")
                                            : p;
}

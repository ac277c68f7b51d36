#include "node/telemetry/evals/rule.h"

#include "node/policy/guardrails/pcre/pcre_regex.h"
#include "node/policy/guardrails/schema/schema.h"

#define RULE_CACHED_MAX 64
#define RULE_MATCH_US   100000 /* A pattern runs on a worker, which also serves clients. */

void rule_cache_init(struct rule_cache *c)
{
    strmap_init(&c->patterns);
    strmap_init(&c->schemas);
}

void rule_cache_deinit(struct rule_cache *c)
{
    const struct strmap_entry *e;

    for (size_t i = 0; (e = strmap_next(&c->patterns, &i)) != NULL;) {
        pcre_regex_free(e->value);
    }
    for (size_t i = 0; (e = strmap_next(&c->schemas, &i)) != NULL;) {
        schema_free(e->value);
    }
    strmap_deinit(&c->patterns);
    strmap_deinit(&c->schemas);
}

int rule_validate(const struct spec_evaluator *e, struct errmsg *err)
{
    struct pcre_regex *pattern = NULL;
    enum row_kind kind;
    int rv = 0;

    if (e->span_kind.n > 0 &&
        (!row_kind_parse(e->span_kind, &kind) || kind == ROW_REQUEST || kind >= ROW_TRACE)) {
        errmsg_set(err, "span_kind: expected span, generation, embedding, tool, agent, retriever, "
                        "guardrail or evaluator");
        return Q_EINVAL;
    }
    if (e->pattern.n > 0 && (rv = pcre_regex_new_ecma(e->pattern, &pattern, err)) != 0) {
        errmsg_wrap(err, "pattern");
    } else if (e->schema.n > 0 &&
               (rv = schema_validate_new(e->schema, SPEC_FORMATS_AUTO, err)) != 0) {
        errmsg_wrap(err, "schema");
    }
    pcre_regex_free(pattern);
    return rv;
}

/* The functions below return 0 for a match, Q_ENOTFOUND for none, or an error with @err. */

static int rule_pattern(struct rule_cache *c, struct slice pattern, struct slice text,
                        struct errmsg *err)
{
    struct pcre_regex *compiled = strmap_get(&c->patterns, pattern);
    uint64_t left_us = RULE_MATCH_US;
    int rv;

    if (compiled == NULL) {
        if (pcre_regex_new_ecma(pattern, &compiled, err) != 0) {
            return Q_EINVAL;
        }
        (void)strmap_put(&c->patterns, pattern, compiled);
    }
    rv = pcre_regex_test(compiled, text.n > 0 ? text : SLICE(""), &left_us);
    if (rv == Q_ETOOBIG) {
        errmsg_set(err, "The match took too long, or the response is not valid UTF-8.");
    }
    return rv;
}

static int rule_schema(struct rule_cache *c, struct slice schema, struct slice text,
                       struct errmsg *err)
{
    struct schema *compiled = strmap_get(&c->schemas, schema);

    if (compiled == NULL) {
        if (schema_new(schema, SPEC_FORMATS_AUTO, &compiled, err) != 0) {
            return Q_EINVAL;
        }
        (void)strmap_put(&c->schemas, schema, compiled);
    }
    return schema_allows(compiled, text) ? 0 : Q_ENOTFOUND;
}

/* PCRE2 knows the cases of all scripts, so a comparison that ignores case is a literal pattern. */
static int rule_caseless(struct rule_cache *c, bool whole, struct slice wanted, struct slice text,
                         struct errmsg *err)
{
    struct buf pattern;
    int rv;

    buf_init(&pattern, 4 * wanted.n + 16);
    buf_add_str(&pattern, whole ? "(?i)^" : "(?i)");
    for (size_t i = 0; i < wanted.n; i++) {
        if ((uint8_t)wanted.p[i] < 0x80) {
            buf_printf(&pattern, "\\x%02x", (unsigned)wanted.p[i]);
        } else {
            buf_add_u8(&pattern, (uint8_t)wanted.p[i]);
        }
    }
    buf_add_str(&pattern, whole ? "$" : "");
    rv = rule_pattern(c, buf_slice(&pattern), text, err);
    buf_deinit(&pattern);
    return rv;
}

static int rule_compare(struct rule_cache *c, const struct spec_evaluator *e, struct slice wanted,
                        struct slice text, struct errmsg *err)
{
    const bool whole = e->type == SPEC_EVALUATOR_EXACT_MATCH;

    if (wanted.n == 0) {
        errmsg_set(err, "The evaluator has no value, and the item has no expected output.");
        return Q_EINVAL;
    }
    if (whole) {
        wanted = slice_trim(wanted);
        text = slice_trim(text);
    }
    if (whole ? slice_eq(text, wanted) : slice_search(text, wanted) < text.n) {
        return 0;
    }
    return e->ignore_case ? rule_caseless(c, whole, wanted, text, err) : Q_ENOTFOUND;
}

void rule_score(struct rule_cache *c, const struct spec_evaluator *e, const struct sample *s,
                struct arena *a, struct row *score)
{
    const struct slice text = sample_response(a, s);
    struct errmsg err = {{0}};
    int rv;

    if (c->patterns.n_live + c->schemas.n_live >= RULE_CACHED_MAX) {
        rule_cache_deinit(c);
        rule_cache_init(c);
    }
    if (e->type == SPEC_EVALUATOR_PATTERN) {
        rv = rule_pattern(c, e->pattern, text, &err);
    } else if (e->type == SPEC_EVALUATOR_JSON_SCHEMA) {
        rv = rule_schema(c, e->schema, text, &err);
    } else {
        rv = rule_compare(c, e, e->value.n > 0 ? e->value : sample_output_text(a, s->expected),
                          text, &err);
    }
    score->source = SLICE("CODE"); /* Phoenix's annotator kind for a program. */
    if (rv == 0 || rv == Q_ENOTFOUND) {
        score->model_asked = SLICE("NUMERIC");
        score->output = rv == 0 ? SLICE("1") : SLICE("0");
    } else {
        score->code = SLICE("error");
        score->why = arena_slice(a, slice_str(err.text));
    }
}

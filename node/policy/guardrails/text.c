#include "node/policy/guardrails/text.h"

#include <hs.h>
#include <stdio.h>

#include "base/check.h"
#include "base/json.h"
#include "base/mem.h"
#include "base/metrics.h"
#include "node/policy/guardrails/escapes.h"
#include "node/policy/guardrails/find.h"
#include "node/policy/guardrails/mark.h"
#include "node/policy/guardrails/quotes.h"
#include "node/policy/guardrails/scanner.h"
#include "node/policy/guardrails/schema.h"
#include "node/policy/guardrails/seen.h"

#define TEXT_BYTES_MAX (256u << 20)
#define TEXT_SEEN_MIN  128 /* Bytes; a shorter one is looked at sooner than remembered. */

/* One check of one guardrail; what it lets go on is the next one's text. */
struct guard_stage {
    const struct guard_rules *rules; /* NULL: placeholders become values. */
    const struct spec_check *check;
    const struct guard_patterns *patterns;
    enum find_kind kind; /* 0: it is no work for find.h. */
    struct buf text;     /* Before `at`: what was there before, for who looks back. */
    size_t at, back;
    enum quotes quotes; /* Of a text that is JSON, at: */
    size_t quotes_at;
    struct escapes escapes;
};
struct guard_text {
    struct guard_case *owner;
    unsigned side;
    bool is_json, is_said;
    bool has_escapes;
    enum quotes begins; /* After its first character that is no space. */
    uint64_t rules;     /* All of them, in these versions. */
    size_t n;
    struct buf written; /* What the next stage gets, before it is decoded. */
    struct guard_stage stages[];
};

static bool text_is_checked(const struct guard_rules *g, unsigned side)
{
    return (guard_rules_spec(g)->on & side) != 0;
}

static enum find_kind stage_kind(enum spec_check_type type)
{
    return type == SPEC_CHECK_PII         ? FIND_PII
           : type == SPEC_CHECK_SECRETS   ? FIND_SECRET
           : type == SPEC_CHECK_URLS      ? FIND_URL
           : type == SPEC_CHECK_INVISIBLE ? FIND_INVISIBLE
                                          : 0;
}

static void stage_init(struct guard_stage *s, const struct guard_rules *g, size_t i)
{
    buf_init(&s->text, TEXT_BYTES_MAX);
    s->back = FIND_BACK;
    s->kind = FIND_MARK;
    if (g != NULL) {
        s->rules = g;
        s->check = &guard_rules_spec(g)->checks[i];
        s->kind = stage_kind(s->check->type);
        s->patterns = guard_rules_patterns(g, i);
        if (s->patterns->db != NULL) {
            size_t width = s->patterns->width;
            s->back = width < GUARD_WIDTH_MAX ? width + FIND_BACK : GUARD_WIDTH_MAX;
        }
    }
}

static bool stage_matches(const struct guard_stage *s)
{
    return s->patterns != NULL && (s->patterns->db != NULL || s->patterns->n_slow > 0);
}

static struct guard_text *text_new(struct guard_case *c, unsigned side, size_t n)
{
    struct guard_text *t = mem_zalloc(sizeof *t + n * sizeof *t->stages);

    t->owner = c;
    t->side = side;
    buf_init(&t->written, TEXT_BYTES_MAX);
    return t;
}

struct guard_text *guard_text_new(struct guard_case *c, unsigned side)
{
    struct guard_text *t;
    size_t n = 0;

    for (size_t i = 0; i < c->n_rules; i++) {
        const struct spec_guardrail *g = guard_rules_spec(c->rules[i]);
        for (size_t k = 0; text_is_checked(c->rules[i], side) && k < g->n_checks; k++) {
            n += !spec_check_is_outside(&g->checks[k]);
        }
    }
    if (n == 0) {
        return NULL;
    }
    t = text_new(c, side, n);
    for (size_t i = 0; i < c->n_rules; i++) {
        const struct guard_rules *g = c->rules[i];
        for (size_t k = 0; text_is_checked(g, side) && k < guard_rules_spec(g)->n_checks; k++) {
            if (spec_check_is_outside(&guard_rules_spec(g)->checks[k])) {
                continue;
            }
            stage_init(&t->stages[t->n], g, k);
            t->rules = slice_hash(SLICE(""), t->rules ^ guard_rules_id(g));
            if (t->stages[t->n].patterns->db != NULL) {
                hs_error_t rv = hs_alloc_scratch(t->stages[t->n].patterns->db, c->scratch);
                ASSERT(rv == HS_SUCCESS);
            }
            t->n++;
        }
    }
    return t;
}

struct guard_text *guard_text_undo(struct guard_case *c)
{
    struct guard_text *t = text_new(c, SPEC_ON_OUTPUT, 1);

    stage_init(&t->stages[0], NULL, 0);
    t->n = 1;
    return t;
}

void guard_text_is_json(struct guard_text *t, bool json)
{
    t->is_json = json;
}

void guard_text_is_said(struct guard_text *t, bool said)
{
    t->is_said = said;
}

void guard_text_free(struct guard_text *t)
{
    for (size_t i = 0; t != NULL && i < t->n; i++) {
        buf_deinit(&t->stages[i].text);
        escapes_deinit(&t->stages[i].escapes);
    }
    if (t != NULL) {
        buf_deinit(&t->written);
        mem_free(t);
    }
}

/* --- one check --- */

static enum quotes stage_quotes(struct guard_stage *s)
{
    if (s->at > s->quotes_at) {
        s->quotes =
            quotes_after(s->quotes, slice_of(s->text.p + s->quotes_at, s->at - s->quotes_at));
        s->quotes_at = s->at;
    }
    return s->quotes;
}

static inline void text_go_on(struct guard_stage *s, size_t to, struct buf *out)
{
    if (to > s->at && s->escapes.on) {
        escapes_copy(&s->escapes, s->at, to, out);
    } else if (to > s->at) {
        buf_add(out, s->text.p + s->at, to - s->at);
    }
    s->at = to > s->at ? to : s->at;
}

/* False: it may not pass. */
static bool text_found(struct guard_text *t, struct guard_stage *s, const struct find *f,
                       struct buf *out)
{
    struct slice value = slice_of(f->text.p + f->from, f->to - f->from);
    enum spec_guard_action action = s->check->action;
    char space[MARK_BYTES_MAX];
    struct slice name;

    t->owner->n_found++;
    if (s->check->type == SPEC_CHECK_PII && s->check->entities == 0 && f->what[0] == 'i' &&
        f->what[1] == 'p') {
        action = SPEC_GUARD_LOG; /* Most of them are no person's, and many are versions. */
    }
    switch (action) {
    case SPEC_GUARD_BLOCK:
        t->owner->by = s->rules;
        t->owner->what = f->what;
        return false;
    case SPEC_GUARD_LOG:
        text_go_on(s, f->to, out);
        return true;
    case SPEC_GUARD_REDACT:
        break;
    }
    if (s->check->type != SPEC_CHECK_INVISIBLE) { /* Of those nothing is left. */
        /* A number of JSON becomes a string. */
        size_t quote = t->is_json && stage_quotes(s) == QUOTES_OUTSIDE;
        name = mark_name(t->owner->key, f->what, value, space);
        buf_add(out, "\"", quote);
        buf_add_slice(out, name);
        buf_add(out, "\"", quote);
        if (s->check->restore && t->side == SPEC_ON_INPUT) {
            mark_keep(t->owner, name, value);
        }
    }
    return true;
}

/* A whole text in which nothing was found changes hands without a copy. */
static inline void text_go_on_last(struct guard_stage *s, size_t to, bool end, struct buf *out)
{
    if (end && s->at == 0 && !s->escapes.on && out->n == 0 && !out->full &&
        out->cap == s->text.cap) {
        struct buf empty = *out;
        *out = s->text;
        s->text = empty;
    } else {
        text_go_on(s, to, out);
    }
}

FIND_INLINE bool text_find(const struct guard_stage *s, enum find_kind kind, struct find *f,
                           size_t at)
{
    const struct spec_check *c = s->check;
    unsigned entities = c->entities != 0 ? c->entities : ~0u;

    switch (kind) {
    case FIND_PII:
        if (f->hint == f->text.n && f->text.n - at <= FIND_LOCAL_MAX &&
            (entities & 1u << GUARD_EMAIL) != 0) {
            f->more = true; /* The last word: nothing yet, but it may become an e-mail address. */
            return false;
        }
        return find_pii(f, at, entities);
    case FIND_SECRET:
        return find_secret(f, at);
    case FIND_URL:
        return find_url(f, at, c->texts, c->n_texts);
    case FIND_INVISIBLE:
        return find_invisible(f, at);
    case FIND_MARK:
        break;
    }
    UNREACHABLE();
}

static void text_put_back(const struct guard_text *t, struct slice value, struct buf *out)
{
    struct jsonw j;
    struct buf b;

    if (!t->is_json) {
        buf_add_slice(out, value);
        return;
    }
    buf_init(&b, TEXT_BYTES_MAX);
    jsonw_init(&j, &b);
    jsonw_slice(&j, value);
    buf_add(out, b.p + 1, b.n - 2);
    buf_deinit(&b);
}

FIND_INLINE bool text_scan(struct guard_text *t, struct guard_stage *s, enum find_kind kind,
                           bool end, struct buf *out)
{
    struct guard_mark *mark = NULL;
    size_t i = s->at;
    struct find f = {.text = buf_slice(&s->text)};

    while ((i = find_start(&f, i, kind)) < f.text.n) {
        bool hit;
        f.more = false;
        hit = kind == FIND_MARK ? find_mark(t->owner, &f, i, &mark) : text_find(s, kind, &f, i);
        if (f.more && !end && f.text.n - i < GUARD_HELD_MAX) {
            break; /* What follows may change that. */
        }
        if (!hit) {
            i++;
            continue;
        }
        text_go_on(s, f.from, out);
        if (mark != NULL) {
            text_put_back(t, mark->value, out);
        } else if (!text_found(t, s, &f, out)) {
            return false;
        }
        s->at = i = f.to;
    }
    text_go_on_last(s, i, end, out);
    return true;
}

/* --- patterns --- */

/* The first ones, of those the longest. All that begin before @limit have been seen whole. */
static bool text_replace(struct guard_text *t, struct guard_stage *s,
                         const struct scanner_spans *all, size_t limit, struct buf *out)
{
    struct find f = {.text = buf_slice(&s->text)};
    const char *what = s->check->type == SPEC_CHECK_LIST ? "word" : "text";

    for (size_t i = 0; i < all->n && all->v[i].from < limit; i++) {
        if (all->v[i].from < s->at) {
            continue;
        }
        (void)find_hit(&f, all->v[i].from, all->v[i].to, what);
        if (s->check->type == SPEC_CHECK_LIST && find_escape(&f, f.from + 1)) {
            f.from += 2;
        }
        text_go_on(s, f.from, out);
        if (!text_found(t, s, &f, out)) {
            return false;
        }
        s->at = f.to;
    }
    text_go_on_last(s, limit, limit == s->text.n, out);
    return true;
}

static bool text_match(struct guard_text *t, struct guard_stage *s, bool end, struct buf *out)
{
    struct scanner_spans all = {
        .at = s->at, .words = s->check->type == SPEC_CHECK_LIST ? buf_slice(&s->text) : SLICE("")};
    size_t held = s->patterns->width + 1;
    size_t limit = end                       ? s->text.n
                   : s->patterns->n_slow > 0 ? 0
                   : s->text.n > held        ? s->text.n - held
                                             : 0;
    bool good;

    while (limit > s->at && limit < s->text.n && (s->text.p[limit] & 0xc0) == 0x80) {
        limit--; /* An event cannot hold half a character. */
    }
    if (limit <= s->at || s->text.n > UINT32_MAX) {
        return s->text.n <= UINT32_MAX;
    }
    if (!scanner_find(s->patterns, buf_slice(&s->text), *t->owner->scratch, &all)) {
        /* Too much of it to be told apart. */
        t->owner->by = s->rules;
        t->owner->what = "text";
        good = false;
    } else {
        good = text_replace(t, s, &all, limit, out);
    }
    mem_free(all.v);
    return good;
}

/* --- all of them --- */

/* Characters are counted over all texts. */
static bool text_count(struct guard_text *t, const struct guard_stage *s, struct slice text)
{
    uint64_t *chars = &t->owner->chars[t->side == SPEC_ON_OUTPUT];
    bool was = *chars > (uint64_t)s->check->max;

    for (size_t i = 0; i < text.n; i++) {
        *chars += ((unsigned char)text.p[i] & 0xc0) != 0x80;
    }
    if (*chars > (uint64_t)s->check->max && !was) {
        t->owner->n_found++;
        if (s->check->action == SPEC_GUARD_BLOCK) {
            t->owner->by = s->rules;
            t->owner->what = "too many characters";
            return false;
        }
    }
    return true;
}

static bool text_count_new(struct guard_text *t, struct guard_stage *s, struct buf *out)
{
    size_t from = s->at;

    text_go_on(s, s->text.n, out);
    return from == s->at || text_count(t, s, slice_of(s->text.p + from, s->at - from));
}

/* As its client will read it: with values in place of their placeholders. */
static bool text_is_allowed(const struct guard_text *t, const struct schema *schema,
                            struct slice text)
{
    struct guard_case c = {.arena = t->owner->arena, .marks = t->owner->known};
    struct guard_text *undo;
    struct buf read;
    bool allowed;

    if (c.marks == NULL) {
        return schema_allows(schema, text);
    }
    undo = guard_text_undo(&c);
    guard_text_is_json(undo, true);
    buf_init(&read, TEXT_BYTES_MAX);
    allowed = guard_text_feed(undo, text, true, &read) && schema_allows(schema, buf_slice(&read));
    buf_deinit(&read);
    guard_text_free(undo);
    return allowed;
}

/* False: it may not pass. */
static bool text_misfits(struct guard_text *t, const struct guard_stage *s)
{
    t->owner->n_found++;
    if (s->check->action == SPEC_GUARD_BLOCK) {
        t->owner->by = s->rules;
        t->owner->what = "not what its JSON Schema allows";
    }
    return s->check->action != SPEC_GUARD_BLOCK;
}

/* All of what a model says must be what the schema allows. */
static bool text_fits(struct guard_text *t, struct guard_stage *s, bool end, struct buf *out)
{
    if (!end && t->is_said) {
        return true;
    }
    if (t->is_said && s->text.n > 0 &&
        !text_is_allowed(t, s->patterns->schema, buf_slice(&s->text)) && !text_misfits(t, s)) {
        return false;
    }
    text_go_on(s, s->text.n, out);
    return true;
}

static bool stage_is_schema(const struct guard_stage *s)
{
    return s->check != NULL && s->check->type == SPEC_CHECK_JSON_SCHEMA;
}

bool guard_text_has_schema(const struct guard_text *t)
{
    for (size_t i = 0; i < t->n; i++) {
        if (stage_is_schema(&t->stages[i])) {
            return true;
        }
    }
    return false;
}

bool guard_text_nothing(struct guard_text *t)
{
    for (size_t i = 0; i < t->n; i++) {
        if (stage_is_schema(&t->stages[i]) && !text_misfits(t, &t->stages[i])) {
            return false;
        }
    }
    return true;
}

/* Outside JSON an escape of an invisible character is source code, which everybody sees. */
static inline bool text_decodes(const struct guard_text *t, const struct guard_stage *s)
{
    return t->has_escapes &&
           (s->kind == FIND_INVISIBLE ? t->begins == QUOTES_OUTSIDE
                                      : s->rules != NULL && (s->kind != 0 || stage_matches(s)));
}

static void stage_reset(struct guard_stage *s)
{
    buf_clear(&s->text);
    escapes_deinit(&s->escapes);
    s->at = s->quotes_at = 0;
    s->quotes = QUOTES_START;
}

static bool text_stage(struct guard_text *t, struct guard_stage *s, bool end, struct buf *out)
{
    bool good = s->text.full                               ? false
                : s->kind == FIND_PII                      ? text_scan(t, s, FIND_PII, end, out)
                : s->kind == FIND_SECRET                   ? text_scan(t, s, FIND_SECRET, end, out)
                : s->kind != 0                             ? text_scan(t, s, s->kind, end, out)
                : stage_matches(s)                         ? text_match(t, s, end, out)
                : s->check->type == SPEC_CHECK_JSON_SCHEMA ? text_fits(t, s, end, out)
                                                           : text_count_new(t, s, out);

    if (!end && (s->at > s->back + (s->kind != 0 ? 512 : 4096) ||
                 (s->kind == 0 && s->at == s->text.n && s->at > s->back))) {
        if (t->is_json) {
            (void)stage_quotes(s);
        }
        escapes_shift(&s->escapes, s->at, s->back);
        buf_consume(&s->text, s->at - s->back);
        s->at = s->quotes_at = s->back;
    }
    return good;
}

static struct buf *text_inlet(struct guard_text *t, struct guard_stage *s)
{
    return text_decodes(t, s) ? &t->written : &s->text;
}

bool guard_text_feed(struct guard_text *t, struct slice more, bool end, struct buf *out)
{
    bool good = true;

    metric_add(METRIC_guard_bytes_total, (int64_t)more.n);
    t->has_escapes = t->has_escapes || escapes_may_begin(more);
    t->begins = quotes_begin(t->begins, more);
    buf_add_slice(text_inlet(t, t->stages), more);
    for (struct guard_stage *s = t->stages, *last = s + t->n - 1; s <= last; s++) {
        if (text_decodes(t, s)) {
            escapes_decode(&s->escapes, buf_slice(&t->written), end, &s->text, s->at);
            good = good && !t->written.full;
            buf_clear(&t->written);
        }
        good = good && text_stage(t, s, end, s < last ? text_inlet(t, s + 1) : out);
        if (end) {
            stage_reset(s);
        }
    }
    if (end) {
        t->has_escapes = false;
        t->begins = QUOTES_START;
    }
    return good;
}

/* It is clean, but counts. */
static bool text_pass(struct guard_text *t, struct slice text, struct buf *out)
{
    bool good = true;

    for (size_t i = 0; i < t->n && good; i++) {
        if (t->stages[i].check->type == SPEC_CHECK_CHARS) {
            good = text_count(t, &t->stages[i], text);
        }
    }
    buf_add_slice(out, text);
    return good;
}

bool guard_text_once(struct guard_text *t, struct slice text, struct buf *out)
{
    struct guard_seen *seen = text.n >= TEXT_SEEN_MIN ? t->owner->seen : NULL;
    unsigned found = t->owner->n_found;
    struct sip_id id;
    bool good;

    if (seen == NULL) {
        return guard_text_feed(t, text, true, out);
    }
    id = guard_seen_id(seen, t->rules, t->side, text);
    if (guard_seen_has(seen, id)) {
        return text_pass(t, text, out);
    }
    good = guard_text_feed(t, text, true, out);
    if (good && t->owner->n_found == found) {
        guard_seen_add(seen, id);
    }
    return good;
}

/* Fits prompt cache marks. A mark asks the provider to cache everything up to it, in the order
 * tools, system prompt, messages. */
#include "node/llm/translate/fit/cache.h"

#include "base/check.h"
#include "node/llm/profile/caching.h"
#include "node/llm/translate/fit/fit_i.h"

static bool cache_can_carry(const struct fit *f, const struct conv_turn *t,
                            const struct conv_part *p)
{
    if (f->dialect == DIALECT_RESPONSES && t->role == CONV_ASSISTANT) {
        return false;
    }
    /* In Converse, a model that takes no mark on a tool takes none on its calls and results. */
    if (f->dialect == DIALECT_BEDROCK && !f->p->cache_tools &&
        (p->kind == CONV_CALL || p->kind == CONV_RESULT)) {
        return false;
    }
    switch (p->kind) {
    case CONV_TEXT:
    case CONV_REFUSAL:
        return slice_trim(p->text).n > 0;
    case CONV_RESULT:
        return f->dialect != DIALECT_RESPONSES || p->parts != NULL;
    case CONV_CALL:
        return f->dialect != DIALECT_OPENAI;
    case CONV_IMAGE:
    case CONV_FILE:
        return (f->dialect != DIALECT_OPENAI || f->p->cache_breakpoints) && t->role == CONV_USER;
    case CONV_THINKING:
    case CONV_AUDIO:
        break;
    }
    return false;
}

static void cache_move(struct conv_part *from, struct conv_part *to)
{
    if (from->cache_breakpoint && to != NULL) {
        to->cache_breakpoint = true;
        to->cache_long = to->cache_long || from->cache_long;
    }
    from->cache_breakpoint = from->cache_long = false;
}

/* A repair moves a mark only off a blank text, which will be removed. */
static bool cache_stays(const struct fit *f, const struct conv_part *p)
{
    return fit_is_repair(f) && (p->kind != CONV_TEXT || slice_trim(p->text).n > 0);
}

int fit_cache_places(struct fit *f)
{
    struct conv_part *carrier = NULL;

    for (const struct conv_turn *t = f->c->turns; t != NULL; t = t->next) {
        for (struct conv_part *p = t->parts; p != NULL; p = p->next) {
            for (struct conv_part *nested = p->parts; nested != NULL; nested = nested->next) {
                if (!cache_stays(f, nested)) {
                    cache_move(nested, p);
                }
            }
            if (cache_can_carry(f, t, p)) {
                carrier = p;
            } else if (!cache_stays(f, p)) {
                f->c->cache_breakpoint |= p->cache_breakpoint && carrier == NULL;
                cache_move(p, carrier);
            }
        }
    }
    return 0;
}

/* --- the client's marks --- */

enum cache_form fit_cache_form(const struct translate_target *to)
{
    const struct model_profile *p = to->profile;

    if ((p->cache == PROFILE_CACHE_MARKS || p->cache_takes_marks) &&
        to->dialect != DIALECT_RESPONSES && to->dialect != DIALECT_GEMINI) {
        return CACHE_FORM_CONTROL;
    }
    return fit_takes_breakpoints(to) ? CACHE_FORM_BREAKPOINT : CACHE_FORM_NONE;
}

struct cache_mark {
    struct cache_mark *earlier;
    bool *set, *hour;
    bool on_tool;
};

static void cache_push(struct fit *f, struct cache_mark **latest, bool *set, bool *hour,
                       bool on_tool)
{
    if (*set) {
        const struct cache_mark m = {*latest, set, hour, on_tool};
        *latest = arena_dup(f->c->arena, &m, sizeof m);
    }
}

/* Returns the marks, the latest first. */
static struct cache_mark *cache_collect(struct fit *f)
{
    struct cache_mark *latest = NULL;

    for (struct conv_tool *t = f->c->tools; t != NULL; t = t->next) {
        cache_push(f, &latest, &t->cache_breakpoint, &t->cache_long, true);
    }
    for (const struct conv_turn *t = f->c->turns; t != NULL; t = t->next) {
        for (struct conv_part *p = t->parts; p != NULL; p = p->next) {
            for (struct conv_part *q = p->parts;
                 fit_is_repair(f) && p->kind == CONV_RESULT && q != NULL; q = q->next) {
                cache_push(f, &latest, &q->cache_breakpoint, &q->cache_long, false);
            }
            cache_push(f, &latest, &p->cache_breakpoint, &p->cache_long, false);
        }
    }
    return latest;
}

/* Returns the last part of @t that can end a cached prefix. Both may be NULL. */
static struct conv_part *cache_last_part(const struct fit *f, const struct conv_turn *t)
{
    struct conv_part *last = NULL;

    for (struct conv_part *p = t != NULL ? t->parts : NULL; p != NULL; p = p->next) {
        /* Bedrock rejects a cache point directly after most kinds of document. */
        if (cache_can_carry(f, t, p) && (p->kind != CONV_FILE || f->dialect != DIALECT_BEDROCK)) {
            last = p;
        }
    }
    return last;
}

/* The client has marked the request as a whole. */
static void cache_mark_end(struct fit *f)
{
    struct conv_part *last = NULL;

    for (const struct conv_turn *t = f->c->turns; t != NULL; t = t->next) {
        struct conv_part *p = cache_last_part(f, t);
        last = p != NULL ? p : last;
    }
    if (last != NULL) {
        last->cache_breakpoint = true;
        last->cache_long = last->cache_long || f->c->cache_long;
    }
}

static void cache_fit_own(struct fit *f, enum cache_form form, const struct cache_mark *marks,
                          bool all_long)
{
    const bool was_breakpoint = f->c->billing.breakpoints;
    /* OpenAI's long lifetime costs more than Anthropic's, so only its own clients ask for it. */
    const bool has_long =
        fit_is_repair(f) || (form == CACHE_FORM_BREAKPOINT ? was_breakpoint : f->p->cache_hour);
    const bool has_tool_marks = fit_is_repair(f) || (fit_is_claude_api(f) && f->p->cache_tools);
    bool hour = all_long;
    int64_t n = f->c->cache_breakpoint; /* A repair leaves a mark on the whole request. */

    for (const struct cache_mark *m = marks; m != NULL; m = m->earlier) {
        if (form == CACHE_FORM_NONE || (m->on_tool && !has_tool_marks) ||
            (f->p->cache_marks_max > 0 && n == f->p->cache_marks_max)) {
            conv_ignore(f->c, was_breakpoint ? "prompt_cache_breakpoint" : "cache_control");
            *m->set = *m->hour = false;
            continue;
        }
        if (*m->hour && !has_long) {
            conv_ignore(f->c, was_breakpoint ? "prompt_cache_breakpoint.ttl" : "cache_control.ttl");
            *m->hour = false;
        }
        /* A short lifetime must not precede a long one, which covers the same tokens anyway. */
        if (form == CACHE_FORM_CONTROL) {
            hour = *m->hour = hour || *m->hour;
        }
        n++;
    }
}

/* --- the gateway's marks --- */

unsigned cache_limit_marks(const struct model_profile *p, unsigned marks)
{
    static const unsigned by_use[] = {CACHE_AT_END, CACHE_AT_SYSTEM, CACHE_AT_PREVIOUS,
                                      CACHE_AT_TOOLS};
    unsigned kept = 0;
    int64_t n = 0;

    for (size_t i = 0; i < ARRAY_LEN(by_use); i++) {
        if ((marks & by_use[i]) && (p->cache_marks_max == 0 || n++ < p->cache_marks_max)) {
            kept |= by_use[i];
        }
    }
    return kept;
}

uint32_t cache_added_ttl_s(const struct translate_target *to)
{
    return to->cache.hour ? CACHING_HOUR_TTL_S : profile_caching(to->profile).ttl_s;
}

static void cache_add_planned(struct fit *f, bool hour)
{
    const struct conv_turn *first = f->c->turns, *previous = NULL, *end = NULL;
    struct conv_tool *tool = fit_is_claude_api(f) && f->p->cache_tools ? f->c->tools : NULL;
    struct conv_part *parts[3]; /* In the order of the bits from CACHE_AT_SYSTEM on. */
    unsigned marks = tool != NULL ? CACHE_AT_TOOLS : 0;

    while (tool != NULL && tool->next != NULL) {
        tool = tool->next;
    }
    /* The next request will not repeat a prefill, so only the user's turns count. */
    for (const struct conv_turn *t = first; t != NULL; t = t->next) {
        if (t->role == CONV_USER) {
            previous = end;
            end = t;
        }
    }
    parts[0] = cache_last_part(f, first != NULL && first->role == CONV_SYSTEM ? first : NULL);
    parts[1] = cache_last_part(f, previous);
    parts[2] = cache_last_part(f, end);
    for (unsigned i = 0; i < ARRAY_LEN(parts); i++) {
        /* Models other than Claude may reject a mark that does not follow text. */
        if (parts[i] != NULL && parts[i]->kind != CONV_TEXT && f->p->maker != PROFILE_ANTHROPIC) {
            parts[i] = NULL;
        }
        marks |= parts[i] != NULL ? (unsigned)CACHE_AT_SYSTEM << i : 0;
    }
    marks = cache_limit_marks(f->p, marks & f->to->cache.marks);
    if (tool != NULL && (marks & CACHE_AT_TOOLS)) {
        tool->cache_breakpoint = true;
        tool->cache_long = hour;
    }
    for (unsigned i = 0; i < ARRAY_LEN(parts); i++) {
        if (parts[i] != NULL && (marks & (unsigned)CACHE_AT_SYSTEM << i)) {
            parts[i]->cache_breakpoint = true;
            parts[i]->cache_long = hour;
        }
    }
    if (marks != 0) {
        f->result->billing.added_marks_ttl_s = hour ? CACHING_HOUR_TTL_S : cache_added_ttl_s(f->to);
    }
}

/* A client's own marks also go to a server of the same API that is not known to take them. */
static enum cache_form cache_form_of(const struct fit *f)
{
    const enum cache_form form = fit_cache_form(f->to);
    const bool may_take = fit_is_moved(f) || (f->to->vendor == NULL && f->p->cache_breakpoints);

    if (fit_is_repair(f)) {
        return f->c->billing.breakpoints ? CACHE_FORM_BREAKPOINT : CACHE_FORM_CONTROL;
    }
    return form == CACHE_FORM_NONE && f->c->billing.breakpoints && may_take ? CACHE_FORM_BREAKPOINT
                                                                            : form;
}

int fit_cache_marks(struct fit *f)
{
    struct conv *c = f->c;
    const enum cache_form form = cache_form_of(f);
    const bool is_explicit = slice_eq(c->billing.cache_mode, SLICE("explicit"));
    const bool wants_long = form == CACHE_FORM_CONTROL && f->p->cache_hour &&
                            slice_eq(c->billing.cache_ttl, SLICE("12h"));
    const struct cache_mark *own;

    if (fit_is_repair(f)) {
        cache_fit_own(f, form, cache_collect(f), false);
        return 0;
    }
    /* Beside its explicit breakpoints, a client of OpenAI relies on an implicit one at the end. */
    if (c->cache_breakpoint ||
        (c->billing.breakpoints && !is_explicit && form == CACHE_FORM_CONTROL &&
         (f->to->cache.marks & CACHE_AT_END))) {
        cache_mark_end(f);
    }
    c->cache_breakpoint = c->cache_long = false;
    own = cache_collect(f);
    if (own != NULL) {
        cache_fit_own(f, form, own, wants_long);
    } else if (f->to->cache.marks != 0 && form != CACHE_FORM_NONE && !is_explicit) {
        cache_add_planned(f, f->to->cache.hour || wants_long);
    }
    c->billing.breakpoints = form == CACHE_FORM_BREAKPOINT;
    if (form == CACHE_FORM_CONTROL) {
        c->billing.cache_mode = SLICE(""); /* The marks express it. */
    }
    return 0;
}

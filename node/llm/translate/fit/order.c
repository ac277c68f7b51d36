/* Reshapes the turns for strict providers. Adjacent turns of one role are merged, blank text is
 * removed, and tool calls and results are made to pair up. */
#include "base/table_hash.h"
#include "node/llm/translate/fit/fit_i.h"

#define ORDER_FILLER SLICE(".") /* Stands for a user message that is empty or missing. */

/* --- within a turn --- */

static bool order_is_blank(const struct conv_part *p)
{
    return (p->kind == CONV_TEXT || p->kind == CONV_REFUSAL) && slice_trim(p->text).n == 0;
}

/* Prepends the blank texts from @first onward to the text of @next. */
static void order_keep_blank(struct conv *c, const struct conv_part *first, struct conv_part *next)
{
    size_t n = 0;
    char *text;

    for (const struct conv_part *p = first; p != next->next; p = p->next) {
        n += p->text.n;
    }
    text = arena_alloc(c->arena, n);
    n = 0;
    for (const struct conv_part *p = first; p != next->next; p = p->next) {
        if (p->text.n > 0) {
            memcpy(text + n, p->text.p, p->text.n);
            n += p->text.n;
        }
    }
    next->text = slice_of(text, n);
}

/* Providers reject blank text parts. Whitespace between two texts is kept, as it separates
 * words. */
static void order_drop_blank(struct conv *c, struct conv_part **at)
{
    bool after_text = false;

    while (*at != NULL) {
        struct conv_part *p = *at;
        while (p != NULL && order_is_blank(p)) {
            p = p->next;
        }
        if (p != *at && p != NULL && p->kind == CONV_TEXT && !p->carried && after_text) {
            order_keep_blank(c, *at, p);
        }
        *at = p;
        if (p != NULL) {
            order_drop_blank(c, &p->parts); /* Results do not nest, so this recurses only once. */
            after_text = p->kind == CONV_TEXT;
            at = &p->next;
        }
    }
}

/* Moves the parts of @kind to the start of @t, or to its end. */
static void order_gather(struct conv_turn *t, enum conv_kind kind, bool first)
{
    struct conv_part *rest = NULL, **front = &t->parts, **back = &rest;

    for (struct conv_part *p = t->parts; p != NULL; p = p->next) {
        if ((p->kind == kind) == first) {
            *front = p;
            front = &p->next;
        } else {
            *back = p;
            back = &p->next;
        }
    }
    *back = NULL;
    *front = rest;
}

/* --- between turns --- */

static struct conv_turn *order_insert(struct fit *f, struct conv_turn **at, enum conv_role role,
                                      struct slice text)
{
    struct conv_turn *t = arena_zalloc(f->c->arena, sizeof *t);

    t->role = role;
    t->next = *at;
    *at = t;
    if (text.n > 0) {
        (void)fit_insert_text(f, &t->parts, text);
    }
    return t;
}

/* Appends @more to the list that contains @end, and returns a later place to resume from. */
static struct conv_part **order_join(struct conv_part **end, struct conv_part *more)
{
    while (*end != NULL) {
        end = &(*end)->next;
    }
    *end = more;
    return end;
}

/* Google's SDKs send each stream chunk back as a separate turn, even a single space. */
static void order_join_chunks(struct conv_turn *t)
{
    struct conv_part **end = &t->parts;

    while (t->role == CONV_ASSISTANT && t->next != NULL && t->next->role == CONV_ASSISTANT) {
        end = order_join(end, t->next->parts);
        t->next = t->next->next;
    }
}

/* Looks up the IDs of one turn's calls, or of its results. */
struct order_ids {
    const struct conv_turn *turn; /* It may be NULL. */
    enum conv_kind kind;
    const struct conv_part *next;   /* Where the next lookup is expected to succeed. */
    const struct conv_part **slots; /* A hash table, built when that first fails. */
    size_t n_slots;
};

static struct order_ids order_ids_of(const struct conv_turn *t, enum conv_kind kind)
{
    return (struct order_ids){.turn = t, .kind = kind, .next = t != NULL ? t->parts : NULL};
}

static const struct conv_part **order_ids_slot(const struct order_ids *ids, struct slice id)
{
    size_t at = table_hash(id) % ids->n_slots;

    while (ids->slots[at] != NULL && !slice_eq(ids->slots[at]->id, id)) {
        at = (at + 1) % ids->n_slots;
    }
    return &ids->slots[at];
}

static void order_ids_build(struct arena *a, struct order_ids *ids)
{
    const struct conv_part *first = ids->turn != NULL ? ids->turn->parts : NULL;

    ids->n_slots = 3; /* With room for one more, which has no ID. */
    for (const struct conv_part *p = first; p != NULL; p = p->next) {
        ids->n_slots += p->kind == ids->kind ? 2 : 0;
    }
    ids->slots = arena_zalloc(a, ids->n_slots * sizeof *ids->slots);
    for (const struct conv_part *p = first; p != NULL; p = p->next) {
        if (p->kind == ids->kind) {
            *order_ids_slot(ids, p->id) = p;
        }
    }
}

/* Whether the turn has the result of the call @p, or the call of the result @p. */
static bool order_ids_match(struct arena *a, struct order_ids *ids, const struct conv_part *p)
{
    if (p->pair == NULL && p->id.n > 0) {
        return false;
    }
    while (ids->next != NULL && ids->next->kind != ids->kind) {
        ids->next = ids->next->next;
    }
    if (ids->next != NULL && slice_eq(ids->next->id, p->id)) {
        ids->next = ids->next->next;
        return true;
    }
    if (ids->slots == NULL) {
        order_ids_build(a, ids);
    }
    return *order_ids_slot(ids, p->id) != NULL;
}

/* Gives each call in @t that the next turn does not answer a result that says so. An interrupted
 * agent leaves such calls. A conversation cannot end with one. */
static int order_answer_calls(struct fit *f, struct conv_turn *t)
{
    struct conv *c = f->c;
    struct conv_turn *next = t->next;
    struct order_ids results = order_ids_of(next, CONV_RESULT);
    struct conv_part *previous = NULL; /* The result of the preceding call. */

    for (struct conv_part *p = t->parts; p != NULL; p = p->next) {
        struct conv_part *result;
        if (p->kind != CONV_CALL) {
            continue;
        }
        if (next == NULL) {
            return conv_invalid(c, "followed by the result of each of its tool calls", "%s[%u]",
                                c->turns_name, p->turn_at);
        }
        if (next->role != CONV_USER) {
            next = order_insert(f, &t->next, CONV_USER, SLICE(""));
        }
        if (order_ids_match(c->arena, &results, p)) {
            previous = p->pair;
            continue;
        }
        result = fit_insert_text(f, previous != NULL ? &previous->next : &next->parts, SLICE(""));
        *result = (struct conv_part){.next = result->next,
                                     .kind = CONV_RESULT,
                                     .failed = true,
                                     .id = p->id,
                                     .tool = p->tool,
                                     .pair = p,
                                     .turn_at = next->at};
        (void)fit_insert_text(f, &result->parts, SLICE("The tool call has no result."));
        previous = p->pair = result;
        if (p->id.n == 0) { /* Only such calls can share a result. */
            *order_ids_slot(&results, p->id) = result;
        }
        fit_report_member(f, "unanswered_tool_call");
    }
    return 0;
}

/* Turns each result in @t whose call is not in the turn @before into the user's content. A client
 * that shortens its history leaves such results. */
static void order_unwrap_results(struct fit *f, const struct conv_turn *before, struct conv_turn *t)
{
    struct order_ids calls = order_ids_of(before, CONV_CALL);

    for (struct conv_part *p = t->parts; p != NULL; p = p->next) {
        if (p->kind != CONV_RESULT || order_ids_match(f->c->arena, &calls, p)) {
            continue;
        }
        for (struct conv_part *q = p->parts; q != NULL; q = q->next) {
            if (q->origin != NULL && q->kind == CONV_TEXT && !q->carried &&
                yyjson_obj_get(q->origin->value, "text") == NULL) {
                q->origin = NULL; /* It was read from a form that only a result can have. */
            }
        }
        *fit_end_of(&p->parts) = p->next;
        *p = (struct conv_part){.next = p->parts,
                                .kind = CONV_TEXT,
                                .text = p->failed ? SLICE("The error of an earlier tool call:")
                                                  : SLICE("The result of an earlier tool call:"),
                                .turn_at = p->turn_at,
                                .at = p->at};
        fit_report_member(f, "unmatched_tool_result");
    }
}

/* A response that was cut off during reasoning leaves such a turn, and providers reject it. */
static bool order_is_empty(const struct conv_turn *t)
{
    const struct conv_part *p = t->parts;

    while (p != NULL && p->kind == CONV_THINKING) {
        p = p->next;
    }
    return p == NULL;
}

/* Returns how many calls have their result after @t. */
static size_t order_count_waiting(const struct conv_turn *t, size_t waiting)
{
    for (const struct conv_part *p = t->parts; p != NULL; p = p->next) {
        waiting += p->kind == CONV_CALL && p->pair != NULL;
        waiting -= p->kind == CONV_RESULT && p->pair != NULL && waiting > 0;
    }
    return waiting;
}

static bool order_keeps_late_system(const struct fit *f)
{
    if (fit_is_repair(f)) {
        return f->p->late_system || (f->p->tolerates_late_system && !f->to->was_rejected);
    }
    return f->p->late_system && fit_is_openai(f);
}

static int order_merge(struct fit *f)
{
    struct conv *c = f->c;
    struct conv_turn *prev = NULL, **at = &c->turns;
    struct conv_part **end = NULL; /* A position near the end of the parts of @prev. */
    const bool late_system = order_keeps_late_system(f);
    size_t waiting = 0;

    for (struct conv_turn *t = c->turns; t != NULL; t = t->next) {
        order_join_chunks(t);
        /* OpenAI and Google accept an empty text, but no vendor responds to an empty list. */
        if (t->parts == NULL && t->role == CONV_USER && t->next == NULL) {
            return conv_invalid(c, "non-empty", "%s[%u].%s", c->turns_name, t->at, c->parts_name);
        }
        if (!fit_is_repair(f) || !fit_is_openai(f) || f->p->maker != PROFILE_OPENAI) {
            order_drop_blank(c, &t->parts);
        }
        if (t->parts == NULL && t->role == CONV_USER) {
            fit_report_member(f, "empty_message"); /* It is merged, or gets a filler. */
        } else if (order_is_empty(t)) {
            if (t->parts != NULL && fit_is_repair(f)) {
                fit_report_member(f, "reasoning");
            }
            continue;
        }
        if (t->role != CONV_USER && fit_has_part(t, CONV_RESULT)) {
            return conv_invalid(c, "a user message, because it has a tool result", "%s[%u]",
                                c->turns_name, t->at);
        }
        if (t->role != CONV_ASSISTANT && fit_has_part(t, CONV_CALL)) {
            return conv_invalid(c, "an assistant message, because it has a tool call", "%s[%u]",
                                c->turns_name, t->at);
        }
        /* Nothing may come between a call and its result. */
        if (t->role == CONV_SYSTEM && prev != NULL && prev->role != CONV_SYSTEM &&
            (!late_system || waiting > 0)) {
            t->role = CONV_USER;
            fit_report_member(f, "role");
        }
        if (t->role == CONV_ASSISTANT && prev != NULL && prev->role != CONV_ASSISTANT) {
            waiting = 0; /* A result that comes later than this becomes text. */
        }
        waiting = order_count_waiting(t, waiting);
        if (prev != NULL && prev->role == t->role) {
            end = order_join(end, t->parts);
            continue;
        }
        *at = t;
        at = &t->next;
        prev = t;
        end = &t->parts;
    }
    *at = NULL;
    return 0;
}

/* Claude and DeepSeek reject text after a call, but signed reasoning must keep its place. So must
 * a part whose meaning is unknown. */
static bool order_puts_calls_last(const struct fit *f, const struct conv_turn *t)
{
    if (!fit_is_claude_api(f) && !(fit_is_repair(f) && f->dialect == DIALECT_RESPONSES)) {
        return false;
    }
    for (const struct conv_part *p = t->parts; p != NULL; p = p->next) {
        if (p->kind == CONV_THINKING || (fit_is_repair(f) && p->carried)) {
            return false;
        }
    }
    return true;
}

int fit_order(struct fit *f)
{
    struct conv *c = f->c;
    int rv;

    for (struct conv_turn *t = c->turns; t != NULL; t = t->next) {
        /* Only Chat Completions has names, and its clients have set them. */
        if (t->name.n > 0 && !fit_is_repair(f)) {
            fit_report_member(f, "name");
        }
    }
    if (!fit_is_repair(f)) {
        fit_earlier_reasoning(f);
    }
    rv = order_merge(f);
    for (struct conv_turn *t = c->turns, *before = NULL; t != NULL && rv == 0;
         before = t, t = t->next) {
        if (t->role == CONV_USER) {
            /* A result may belong to a call that a repair has not read. */
            if (!fit_is_repair(f) || !(c->origin->has_references || c->origin->open_calls > 0)) {
                order_unwrap_results(f, before, t);
                order_gather(t, CONV_RESULT, true);
            }
        } else if (order_puts_calls_last(f, t)) {
            order_gather(t, CONV_CALL, false);
        }
    }
    for (struct conv_turn *t = c->turns; t != NULL && rv == 0; t = t->next) {
        if (t->parts == NULL) {
            (void)fit_insert_text(f, &t->parts, ORDER_FILLER);
        }
        rv = order_answer_calls(f, t);
    }
    if (rv == 0 && f->dialect == DIALECT_GEMINI) {
        fit_sort_results(c);
    }
    return rv;
}

/* --- turns that the provider requires --- */

/* Gives the user's content after the results in @t a turn of its own. Only Gemini's API accepts
 * that without an assistant turn between them. */
static void order_split_results(struct fit *f, struct conv_turn *t)
{
    struct conv_part **rest = &t->parts;

    while (*rest != NULL && (*rest)->kind == CONV_RESULT) {
        rest = &(*rest)->next;
    }
    if (rest != &t->parts && *rest != NULL) {
        order_insert(f, &t->next, CONV_USER, SLICE(""))->parts = *rest;
        if (f->dialect != DIALECT_GEMINI || f->p->alternate) {
            (void)order_insert(f, &t->next, CONV_ASSISTANT, SLICE("Understood."));
        }
        *rest = NULL;
    }
}

/* The last turn is the assistant's, so the client wants the model to continue it. */
static void order_fit_prefill(struct fit *f, struct conv_turn *t)
{
    struct conv_part *last = t->parts;

    while (last->next != NULL) {
        last = last->next;
    }
    if (last->carried) {
        return; /* For example, the provider has paused while it ran a tool. */
    }
    if (!f->p->prefill) {
        (void)order_insert(f, &t->next, CONV_USER,
                           SLICE("Continue your last message exactly where it ends."));
        conv_ignore(f->c, "prefill");
        return;
    }
    if (f->p->maker == PROFILE_ANTHROPIC && last->kind == CONV_TEXT) {
        struct slice trimmed = slice_trim(last->text); /* Claude rejects trailing white space. */
        last->text.n = (size_t)(trimmed.p - last->text.p) + trimmed.n;
    }
}

int fit_fill_turns(struct fit *f)
{
    struct conv *c = f->c;
    struct conv_turn **first =
        c->turns != NULL && c->turns->role == CONV_SYSTEM ? &c->turns->next : &c->turns;
    struct conv_turn *last = NULL;

    if (*first == NULL && (!fit_is_openai(f) || c->turns == NULL)) {
        (void)order_insert(f, first, CONV_USER, ORDER_FILLER);
        fit_report_member(f, "empty_message");
    }
    if ((f->p->user_first || f->dialect == DIALECT_GEMINI) &&
        (*first == NULL || (*first)->role != CONV_USER)) {
        (void)order_insert(f, first, CONV_USER, ORDER_FILLER);
    }
    for (struct conv_turn *t = *first; t != NULL; last = t, t = t->next) {
        if (!f->p->user_after_result) {
            order_split_results(f, t);
        }
    }
    if (last != NULL && last->role == CONV_ASSISTANT && !f->to->counts) {
        order_fit_prefill(f, last);
    }
    return 0;
}

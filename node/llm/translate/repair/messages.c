/* Writes the system prompt and the messages of a repaired request. Fitting merges adjacent turns of
 * one role. They are the client's messages again here, unless the provider needs them as one. */
#include "base/jsonw.h"
#include "base/strmap.h"
#include "node/llm/translate/core/take.h"
#include "node/llm/translate/repair/repair_i.h"

/* The parts of a turn that make one message. */
struct messages_run {
    const struct conv_part *first, *end;
    enum conv_role role;
    const struct origin_part *origin; /* Of the first part that comes from a message, or NULL. */
    struct slice name;                /* The participant of that message. */
    bool is_merged, has_calls;
};

static yyjson_val *messages_source(const struct conv_part *p)
{
    return p->origin != NULL ? p->origin->message : NULL;
}

/* Whether @p is an element of the list of messages by itself. */
static bool messages_is_whole(const struct repair *r, const struct conv_part *p)
{
    return (messages_source(p) != NULL && messages_source(p) == p->origin->value) ||
           (r->dialect == DIALECT_OPENAI && p->kind == CONV_RESULT) ||
           (r->dialect == DIALECT_RESPONSES && (p->kind == CONV_CALL || p->kind == CONV_RESULT));
}

/* Whether @p, which begins another of the client's messages, must join @run. */
static bool messages_must_join(const struct repair *r, const struct messages_run *run,
                               const struct conv_part *p)
{
    const struct model_profile *profile = r->to->profile;

    if (profile->alternate ||
        (run->role == CONV_SYSTEM && !profile->late_system && !profile->tolerates_late_system)) {
        return true;
    }
    if (r->dialect == DIALECT_RESPONSES) {
        return false;
    }
    if (run->has_calls || p->kind == CONV_RESULT || p->origin->role != run->role ||
        run->origin->role != run->role) {
        return true;
    }
    if (r->dialect == DIALECT_GEMINI) {
        return p->kind == CONV_CALL; /* A turn with calls must follow one of the user's. */
    }
    /* A chat template that allows no late system message may need alternating roles too. */
    return r->dialect == DIALECT_OPENAI && r->to->was_rejected && !profile->late_system &&
           slice_eq(run->name, json_slice(yyjson_obj_get(p->origin->message, "name")));
}

static struct messages_run messages_run_at(const struct repair *r, const struct conv_part *p,
                                           enum conv_role role)
{
    struct messages_run run = {.first = p, .role = role};
    const yyjson_val *latest = NULL;

    for (; p != NULL && !messages_is_whole(r, p); p = p->next) {
        const yyjson_val *source = messages_source(p);
        if (source != NULL && source != latest) {
            if (latest == NULL) {
                run.origin = p->origin;
                run.name = json_slice(yyjson_obj_get(p->origin->message, "name"));
            } else if (messages_must_join(r, &run, p)) {
                run.is_merged = true;
            } else {
                break;
            }
            latest = source;
        }
        run.has_calls = run.has_calls || p->kind == CONV_CALL;
    }
    run.end = p;
    return run;
}

/* In the Messages API, only a system message has further members, such as `output_config`. */
static bool messages_loses_members(const struct repair *r, const struct origin_part *origin,
                                   enum conv_role role)
{
    return r->dialect == DIALECT_ANTHROPIC && origin != NULL && origin->role != role;
}

static void messages_add_members(struct repair *r, struct jsonw *w, struct strmap *seen,
                                 yyjson_val *message, bool loses_members)
{
    static const struct slice rewritten[] = {SLICE_INIT("role"), SLICE_INIT("content"),
                                             SLICE_INIT("parts"), SLICE_INIT("tool_calls")};
    yyjson_val *key, *v;
    size_t i, n;

    yyjson_obj_foreach(message, i, n, key, v)
    {
        const struct slice name = json_slice(key), json = origin_text(r->c, v);
        const yyjson_val *first = strmap_get(seen, name);
        const bool is_rewritten = slice_is_among(name, rewritten, ARRAY_LEN(rewritten));
        if (first == NULL && (is_rewritten || !loses_members)) {
            (void)strmap_put(seen, name, v);
            jsonw_key_raw(w, origin_text(r->c, key));
            jsonw_raw(w, json);
        } else if (!is_rewritten && !yyjson_is_null(v) &&
                   !slice_eq(origin_text(r->c, first), json)) {
            conv_ignore(r->c, arena_printf(r->arena, "%s.%.*s", r->c->turns_name, SLICE_FMT(name)));
        }
    }
}

/* Returns an object with the members of all messages in @run. Of two that differ, one is lost. */
static struct slice messages_merge(struct repair *r, const struct messages_run *run)
{
    struct jsonw_object o;
    struct jsonw *w = jsonw_begin(&o);
    yyjson_val *latest = NULL;
    struct strmap seen;

    strmap_init(&seen);
    for (const struct conv_part *p = run->first; p != run->end; p = p->next) {
        if (messages_source(p) != NULL && messages_source(p) != latest) {
            latest = messages_source(p);
            messages_add_members(r, w, &seen, latest,
                                 messages_loses_members(r, p->origin, run->role));
        }
    }
    strmap_deinit(&seen);
    return jsonw_finish(&o, r->arena);
}

/* Chat Completions has some parts, and some cache marks, beside the content. */
static struct slice messages_chat_members(struct repair *r, const struct messages_run *run,
                                          yyjson_val *source, struct slice json)
{
    struct slice reasoning = SLICE("");
    struct patch_list calls = {0};
    const struct conv_part *last = run->first;

    for (const struct conv_part *p = run->first; p != run->end; last = p, p = p->next) {
        if (p->kind == CONV_CALL) {
            patch_add(r->arena, &calls, repair_part(r, p, run->role));
        } else if (p->kind == CONV_THINKING && reasoning.n == 0) {
            reasoning = p->text;
        }
    }
    if (last->origin != NULL && last->origin->read.cache_breakpoint &&
        (!last->cache_breakpoint || last->cache_long != last->origin->read.cache_long)) {
        json = repair_mark(r, json, false, false);
    }
    if (calls.n == 0) {
        return json;
    }
    if (r->to->profile->replays_reasoning && origin_repairs(r->c, FIT_CALL_REASONING) &&
        patch_get(json, "reasoning_content").n == 0) {
        json = patch_set(r->arena, json, "reasoning_content", patch_string(r->arena, reasoning));
    }
    return patch_set(r->arena, json, "tool_calls",
                     repair_list(r, &calls, yyjson_obj_get(source, "tool_calls")));
}

static const char *messages_role(const struct repair *r, enum conv_role role)
{
    if (role == CONV_ASSISTANT) {
        return r->dialect == DIALECT_GEMINI ? "model" : "assistant";
    }
    return role == CONV_SYSTEM ? "system" : "user";
}

static struct slice messages_write(struct repair *r, const struct messages_run *run)
{
    yyjson_val *source = run->origin != NULL ? run->origin->message : NULL;
    yyjson_val *old = yyjson_obj_get(source, r->c->parts_name);
    const struct slice content = repair_content(r, run->first, run->end, run->role, old);
    struct slice json = origin_text(r->c, source);

    if (run->is_merged || messages_loses_members(r, run->origin, run->role)) {
        json = messages_merge(r, run);
    } else if (source == NULL && r->dialect == DIALECT_RESPONSES) {
        json = SLICE("{\"type\":\"message\"}");
    }
    if (source == NULL || run->origin->role != run->role) {
        json = patch_word(r->arena, json, "role", messages_role(r, run->role));
    }
    if (content.p != origin_text(r->c, old).p) {
        json = patch_set(r->arena, json, r->c->parts_name, content);
    }
    return r->dialect == DIALECT_OPENAI ? messages_chat_members(r, run, source, json) : json;
}

/* --- the system prompt --- */

static bool messages_is_in_prompt(const struct repair *r, const struct conv_part *p)
{
    const struct model_profile *profile = r->to->profile;

    if (r->dialect == DIALECT_RESPONSES) {
        return p->origin != NULL && messages_source(p) == NULL;
    }
    return messages_source(p) == NULL ||
           (!messages_is_whole(r, p) && origin_repairs(r->c, FIT_HISTORY) && !profile->late_system);
}

/* Writes the parts from @first on that belong in the prompt's own member, and returns the next. */
static const struct conv_part *messages_system(struct repair *r, const struct conv_part *first)
{
    const struct model_profile *profile = r->to->profile;
    const struct conv_part *end = first;
    const char *path = r->dialect == DIALECT_GEMINI ? "systemInstruction" : "system";
    yyjson_val *old = take_peek(r->c, r->request, path);
    struct slice content;

    while (end != NULL && messages_is_in_prompt(r, end)) {
        end = end->next;
    }
    if (r->dialect == DIALECT_RESPONSES) {
        if (end == NULL || end == first || profile->late_system || profile->tolerates_late_system) {
            return end;
        }
        /* The model takes one system message, and `instructions` can hold only a string. */
        r->json = patch_set(r->arena, r->json, "instructions", SLICE(""));
        return first;
    }
    if (yyjson_is_obj(old) && r->dialect == DIALECT_GEMINI) {
        old = yyjson_obj_get(old, "parts");
    } else if (old != NULL && !yyjson_is_arr(old) && !yyjson_is_str(old)) {
        return end;
    }
    content = repair_content(r, first, end, CONV_SYSTEM, old);
    if (slice_eq(content, origin_text(r->c, old))) {
        return end;
    }
    if (first == end) {
        content = SLICE("");
    } else if (r->dialect == DIALECT_GEMINI) {
        path = "systemInstruction.parts";
    }
    r->json = patch_set(r->arena, r->json, path, content);
    return end;
}

static void messages_add_turn(struct repair *r, struct patch_list *list, const struct conv_part *p,
                              enum conv_role role)
{
    while (p != NULL) {
        if (messages_is_whole(r, p)) {
            /* Gemini accepts a string in place of a message. */
            patch_add(r->arena, list,
                      yyjson_is_str(messages_source(p)) ? origin_text(r->c, messages_source(p))
                                                        : repair_part(r, p, role));
            p = p->next;
        } else {
            const struct messages_run run = messages_run_at(r, p, role);
            patch_add(r->arena, list, messages_write(r, &run));
            p = run.end;
        }
    }
}

void repair_messages(struct repair *r)
{
    yyjson_val *old = yyjson_obj_get(r->request, r->c->turns_name);
    const bool is_text = yyjson_is_str(old) && r->dialect == DIALECT_RESPONSES;
    const struct conv_turn *t = r->c->turns;
    const struct conv_part *system = NULL;
    struct patch_list list = {0};

    if (yyjson_arr_size(old) == 0 && !is_text) {
        return; /* The reader has not understood it. */
    }
    if (t != NULL && t->role == CONV_SYSTEM) {
        system = t->parts;
        t = t->next;
    }
    if (r->dialect != DIALECT_OPENAI) {
        system = messages_system(r, system);
    }
    messages_add_turn(r, &list, system, CONV_SYSTEM);
    for (; t != NULL; t = t->next) {
        messages_add_turn(r, &list, t->parts, t->role);
    }
    if (!is_text || list.n > 1) {
        r->json = patch_set(r->arena, r->json, r->c->turns_name, repair_list(r, &list, old));
    }
}

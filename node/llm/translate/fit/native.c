/* Fits a request that needs no translation. Only what the model would reject is changed, and each
 * change is reported. The settings are read into a conversation without content, so that the rules
 * are those of a translated request. */
#include "node/llm/translate/fit/native.h"

#include <ctype.h>

#include "base/check.h"
#include "base/jsonw.h"
#include "base/mem.h"
#include "node/llm/translate/fit/fit_i.h"

#define ID_DIGITS 24 /* Of the hash that replaces a tool call ID. */

struct native {
    struct fit f;
    struct conv c;
    yyjson_val *request;
    yyjson_mut_doc *doc; /* The changed request, or NULL while nothing has changed. */
    yyjson_doc *source;
};

static yyjson_mut_val *native_edit(struct native *n)
{
    if (n->doc == NULL) {
        n->doc = yyjson_doc_mut_copy(n->source, NULL);
    }
    return yyjson_mut_doc_get_root(n->doc);
}

/* Sets a member to @json, or removes it if that is empty. */
static void native_set(struct native *n, yyjson_mut_val *obj, const char *key, struct slice json)
{
    if (json.n == 0) {
        (void)yyjson_mut_obj_remove_key(obj, key);
    } else {
        (void)yyjson_mut_obj_put(obj, yyjson_mut_str(n->doc, key),
                                 yyjson_mut_rawncpy(n->doc, json.p, json.n));
    }
}

/* The same for a string that needs no escaping. */
static void native_set_text(struct native *n, yyjson_mut_val *obj, const char *key,
                            struct slice text)
{
    native_set(n, obj, key,
               text.n > 0 ? slice_str(arena_printf(n->c.arena, "\"%.*s\"", SLICE_FMT(text)))
                          : text);
}

/* --- the output limit --- */

static void native_fit_limit(struct native *n)
{
    static const char *const names[] = {"max_tokens", "max_completion_tokens", "max_output_tokens"};
    const struct model_profile *p = n->f.p;

    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        int64_t limit = conv_count(yyjson_obj_get(n->request, names[i]));
        bool too_low = limit > 0 && limit < p->output_min;
        if (too_low || (p->output_max > 0 && limit > p->output_max)) {
            limit = too_low ? p->output_min : p->output_max;
            native_set(n, native_edit(n), names[i],
                       slice_str(arena_u64(n->c.arena, (uint64_t)limit)));
            conv_ignore(&n->c, "max_tokens");
        }
        n->c.max_output = limit >= 0 ? limit : n->c.max_output;
    }
    /* OpenAI's reasoning models know only the newer name. */
    if (n->f.dialect == DIALECT_OPENAI && p->maker == PROFILE_OPENAI && p->reasoning != 0 &&
        conv_count(yyjson_obj_get(n->request, names[0])) >= 0 &&
        yyjson_obj_get(n->request, names[1]) == NULL) {
        yyjson_mut_val *root = native_edit(n);
        (void)yyjson_mut_obj_rename_key(n->doc, root, names[0], names[1]);
        conv_ignore(&n->c, "max_tokens");
    }
}

/* --- reasoning --- */

/* Returns the name of the object that holds `effort`, or NULL for Chat Completions. */
static const char *native_effort_parent(const struct native *n)
{
    if (n->f.dialect == DIALECT_ANTHROPIC) {
        return "output_config";
    }
    return n->f.dialect == DIALECT_RESPONSES ? "reasoning" : NULL;
}

/* Reads the role of each message and the kind of its first block, which decide whether a thinking
 * budget is allowed. */
static void native_read_turns(struct native *n)
{
    yyjson_val *m;
    size_t i, len;

    yyjson_arr_foreach(yyjson_obj_get(n->request, "messages"), i, len, m)
    {
        struct slice type =
            json_slice(yyjson_obj_get(yyjson_arr_get_first(yyjson_obj_get(m, "content")), "type"));
        bool assistant = yyjson_equals_str(yyjson_obj_get(m, "role"), "assistant");
        (void)conv_add(&n->c, conv_add_turn(&n->c, assistant ? CONV_ASSISTANT : CONV_USER, i),
                       slice_ends(type, SLICE("thinking"))    ? CONV_THINKING
                       : slice_eq(type, SLICE("tool_result")) ? CONV_RESULT
                                                              : CONV_TEXT);
    }
}

/* Reads the reasoning controls, and returns whether the model accepts them. */
static bool native_read_reasoning(struct native *n)
{
    const char *parent = native_effort_parent(n);
    const struct model_profile *p = n->f.p;
    yyjson_val *thinking = yyjson_obj_get(n->request, "thinking");
    struct slice type = json_slice(yyjson_obj_get(thinking, "type"));
    struct conv *c = &n->c;
    bool accepted;

    c->effort = conv_effort_of(
        json_slice(parent != NULL ? yyjson_obj_get(yyjson_obj_get(n->request, parent), "effort")
                                  : yyjson_obj_get(n->request, "reasoning_effort")));
    accepted = c->effort == CONV_EFFORT_UNSET ||
               ((p->reasoning & PROFILE_BY_EFFORT) != 0 && fit_accepts_effort(p, (int)c->effort));
    if (n->f.dialect != DIALECT_ANTHROPIC) {
        n->f.reasons = c->effort != CONV_EFFORT_UNSET ? c->effort != CONV_EFFORT_NONE
                                                      : p->thinking != PROFILE_THINKING_OFF;
        return accepted;
    }
    c->thinking = conv_count(yyjson_obj_get(thinking, "budget_tokens"));
    c->thinking_auto = slice_eq(type, SLICE("adaptive"));
    n->f.reasons = type.n > 0 || p->thinking != PROFILE_THINKING_OFF;
    if (slice_eq(type, SLICE("disabled"))) {
        c->effort = CONV_EFFORT_NONE;
        n->f.reasons = false;
        return accepted && p->thinking != PROFILE_THINKING_ALWAYS;
    }
    /* A budget must fit a limit that has just been lowered. */
    return accepted && (!c->thinking_auto || (p->reasoning & PROFILE_BY_ADAPTIVE) != 0) &&
           (c->thinking < 0 || ((p->reasoning & PROFILE_BY_BUDGET) != 0 &&
                                (n->doc == NULL || c->thinking < c->max_output)));
}

static void native_write_thinking(struct native *n)
{
    const struct conv *c = &n->c;
    const char *json = "";

    if (c->thinking > 0) {
        struct jsonw_object o;
        struct jsonw *w = jsonw_begin(&o);
        jsonw_kstr(w, "type", "enabled");
        jsonw_ki64(w, "budget_tokens", c->thinking);
        json = jsonw_finish(&o, c->arena).p;
    } else if (c->thinking_auto) {
        json = "{\"type\":\"adaptive\"}";
    } else if (c->effort == CONV_EFFORT_NONE) {
        json = "{\"type\":\"disabled\"}";
    }
    /* An adaptive setting that stays keeps its other members. */
    if (!c->thinking_auto ||
        !yyjson_equals_str(yyjson_obj_get(yyjson_obj_get(n->request, "thinking"), "type"),
                           "adaptive")) {
        native_set(n, native_edit(n), "thinking", slice_str(json));
        conv_ignore(&n->c, "thinking");
    }
}

static void native_write_effort(struct native *n)
{
    const char *parent = native_effort_parent(n);
    yyjson_mut_val *root = native_edit(n), *obj = root;
    enum conv_effort effort = n->c.effort;
    bool is_set =
        effort > (n->f.dialect == DIALECT_ANTHROPIC ? CONV_EFFORT_NONE : CONV_EFFORT_UNSET);

    if (parent != NULL) {
        obj = yyjson_mut_obj_get(root, parent);
    }
    if (obj == NULL) {
        obj = yyjson_mut_obj_add_obj(n->doc, root, parent);
    }
    native_set(n, obj, parent != NULL ? "effort" : "reasoning_effort",
               is_set ? slice_str(arena_printf(n->c.arena, "\"%s\"", conv_effort_name(effort)))
                      : SLICE(""));
    if (parent != NULL && yyjson_mut_obj_size(obj) == 0) {
        (void)yyjson_mut_obj_remove_key(root, parent);
    }
}

static void native_fit_reasoning(struct native *n)
{
    yyjson_val *choice = yyjson_obj_get(yyjson_obj_get(n->request, "tool_choice"), "type");
    struct conv *c = &n->c;
    enum conv_effort asked;

    if (native_read_reasoning(n)) {
        return;
    }
    asked = c->effort;
    if (n->f.dialect == DIALECT_ANTHROPIC) {
        native_read_turns(n);
        if (yyjson_equals_str(choice, "any") || yyjson_equals_str(choice, "tool")) {
            c->choice = CONV_CHOICE_ANY;
        }
    }
    /* In the Messages API, an effort alone must not turn a thinking budget on. */
    if (n->f.dialect == DIALECT_ANTHROPIC && !(n->f.p->reasoning & PROFILE_BY_ADAPTIVE) &&
        c->thinking < 0 && !c->thinking_auto) {
        c->effort = CONV_EFFORT_UNSET;
    } else {
        (void)fit_reasoning(&n->f);
    }
    if (n->f.dialect == DIALECT_ANTHROPIC && yyjson_obj_get(n->request, "thinking") != NULL) {
        native_write_thinking(n);
    }
    native_write_effort(n);
    if (c->effort != asked && asked != CONV_EFFORT_UNSET) {
        conv_ignore(c, "reasoning_effort");
    }
}

/* --- sampling --- */

static void native_fit_sampling(struct native *n)
{
    struct conv *c = &n->c;
    const struct {
        const char *name;
        struct slice *value;
    } rows[] = {{"temperature", &c->temperature},
                {"top_p", &c->top_p},
                {"frequency_penalty", &c->frequency_penalty},
                {"presence_penalty", &c->presence_penalty},
                {"top_k", &c->top_k}};
    /* Many servers with OpenAI's API accept top_k without any profile saying so. */
    size_t n_rows = ARRAY_LEN(rows) - (n->f.dialect != DIALECT_ANTHROPIC);
    struct slice sent[ARRAY_LEN(rows)];

    for (size_t i = 0; i < n_rows; i++) {
        sent[i] = *rows[i].value = conv_number(c, yyjson_obj_get(n->request, rows[i].name));
    }
    /* A model that takes no other temperature still accepts the default. */
    if (slice_eq(sent[0], SLICE("1")) || slice_eq(sent[0], SLICE("1.0"))) {
        sent[0] = c->temperature = c->top_p.n > 0 ? sent[0] : SLICE("");
    }
    (void)fit_sampling(&n->f);
    for (size_t i = 0; i < n_rows; i++) {
        if (!slice_eq(sent[i], *rows[i].value)) {
            native_set(n, native_edit(n), rows[i].name, *rows[i].value);
        }
    }
}

/* --- the end user's ID --- */

static void native_fit_user(struct native *n)
{
    static const char *const names[] = {"user", "safety_identifier", "user_id"};
    bool nested = n->f.dialect == DIALECT_ANTHROPIC;
    yyjson_val *obj = nested ? yyjson_obj_get(n->request, "metadata") : n->request;
    int64_t max = n->f.p->user_id_max;

    for (size_t i = 0; i < ARRAY_LEN(names) && max > 0; i++) {
        struct slice id = json_slice(yyjson_obj_get(obj, names[i]));
        if ((int64_t)id.n > max) {
            yyjson_mut_val *root = native_edit(n);
            native_set_text(n, nested ? yyjson_mut_obj_get(root, "metadata") : root, names[i],
                            fit_hash(n->c.arena, id, (size_t)max));
            conv_ignore(&n->c, "user");
        }
    }
}

/* --- Gemini --- */

/* Google accepts two spellings of each name. Returns the one that @obj uses. */
static const char *native_spelling(yyjson_val *obj, const char *camel, const char *snake)
{
    return yyjson_obj_get(obj, snake) != NULL ? snake : camel;
}

static yyjson_mut_val *native_edit_config(struct native *n)
{
    return yyjson_mut_obj_get(native_edit(n),
                              native_spelling(n->request, "generationConfig", "generation_config"));
}

/* Returns whether the model accepts the thinking level and budget that have been read. Models with
 * levels still accept a budget. */
static bool native_gemini_accepts(const struct native *n)
{
    const struct model_profile *p = n->f.p;
    int64_t budget = n->c.thinking;

    if (n->c.effort != CONV_EFFORT_UNSET) {
        return (p->reasoning & PROFILE_BY_EFFORT) != 0 && fit_accepts_effort(p, (int)n->c.effort);
    }
    if (budget <= 0) {
        return budget < 0 || p->thinking != PROFILE_THINKING_ALWAYS;
    }
    return (p->reasoning & PROFILE_BY_BUDGET) != 0
               ? budget >= p->budget_min && (p->budget_max == 0 || budget <= p->budget_max)
               : p->reasoning != 0;
}

/* The rules report a change under the names of other APIs, so they work on a copy. */
static void native_map_thinking(struct native *n)
{
    struct conv copy;
    struct fit f = n->f;

    conv_init(&copy, n->c.arena);
    copy.effort = n->c.effort;
    copy.thinking = n->c.thinking;
    f.c = &copy;
    (void)fit_reasoning(&f);
    n->c.effort = copy.effort;
    n->c.thinking = copy.effort == CONV_EFFORT_NONE ? 0 : copy.thinking;
}

static void native_fit_gemini_thinking(struct native *n, yyjson_val *config)
{
    const char *name = native_spelling(config, "thinkingConfig", "thinking_config");
    yyjson_val *sent = yyjson_obj_get(config, name);
    const char *budget = native_spelling(sent, "thinkingBudget", "thinking_budget");
    const char *level = native_spelling(sent, "thinkingLevel", "thinking_level");
    struct conv *c = &n->c;
    char *word = arena_strdup(c->arena, json_slice(yyjson_obj_get(sent, level)));
    yyjson_mut_val *edit;

    for (char *p = word; *p != 0; p++) {
        *p = (char)tolower((unsigned char)*p);
    }
    c->effort = conv_effort_of(slice_str(word));
    c->thinking = conv_count(yyjson_obj_get(sent, budget));
    if (native_gemini_accepts(n)) {
        return;
    }
    conv_ignore(c, "thinkingConfig");
    if (n->f.p->reasoning == 0) {
        native_set(n, native_edit_config(n), name, SLICE(""));
        return;
    }
    native_map_thinking(n);
    edit = yyjson_mut_obj_get(native_edit_config(n), name);
    native_set_text(n, edit, level,
                    slice_str(c->effort > CONV_EFFORT_NONE ? conv_effort_name(c->effort) : ""));
    native_set(n, edit, budget,
               slice_str(c->thinking >= 0 ? arena_u64(c->arena, (uint64_t)c->thinking) : ""));
}

static void native_fit_gemini(struct native *n)
{
    static const struct {
        const char *camel, *snake;
        unsigned bit;
    } penalties[] = {{"frequencyPenalty", "frequency_penalty", PROFILE_FREQUENCY_PENALTY},
                     {"presencePenalty", "presence_penalty", PROFILE_PRESENCE_PENALTY}};
    yyjson_val *config = yyjson_obj_get(
        n->request, native_spelling(n->request, "generationConfig", "generation_config"));
    const char *name = native_spelling(config, "maxOutputTokens", "max_output_tokens");
    const struct model_profile *p = n->f.p;

    if (p->output_max > 0 && conv_count(yyjson_obj_get(config, name)) > p->output_max) {
        native_set(n, native_edit_config(n), name,
                   slice_str(arena_u64(n->c.arena, (uint64_t)p->output_max)));
        conv_ignore(&n->c, "maxOutputTokens");
    }
    native_fit_gemini_thinking(n, config);
    for (size_t i = 0; i < ARRAY_LEN(penalties); i++) {
        name = native_spelling(config, penalties[i].camel, penalties[i].snake);
        if (!(p->sampling & penalties[i].bit) && yyjson_obj_get(config, name) != NULL) {
            native_set(n, native_edit_config(n), name, SLICE(""));
            conv_ignore(&n->c, penalties[i].camel);
        }
    }
}

/* --- tool call IDs --- */

/* Returns the member by which a result names its call. */
static const char *native_result_key(enum dialect d)
{
    if (d == DIALECT_ANTHROPIC) {
        return "tool_use_id";
    }
    return d == DIALECT_RESPONSES ? "call_id" : "tool_call_id";
}

static bool native_accepts_id(const struct model_profile *p, struct slice id)
{
    return id.n == 0 || fit_is_name(id, p->call_id_chars, p->call_id_max);
}

static bool native_suspects_id(void *profile, struct body value)
{
    char space[BODY_KEY_BYTES];
    const struct slice id = body_string_in(value, space, sizeof space);

    if (id.n == 0) { /* It may be too long to judge here. */
        return body_type(value) == BODY_STRING && !body_is(value, id);
    }
    return !native_accepts_id(profile, id);
}

bool fit_native_suspects_ids(struct body request, const struct translate_target *to)
{
    struct model_profile profile = *to->profile;

    return body_is_given(
        body_find(request, native_result_key(to->dialect), native_suspects_id, &profile));
}

/* Returns whether the ID in the member @key needs replacing. With @edit, it is replaced by a hash,
 * which keeps each call paired with its result. */
static bool native_fit_id(struct native *n, yyjson_val *obj, yyjson_mut_val *edit, const char *key)
{
    struct slice id = json_slice(yyjson_obj_get(obj, key));
    int64_t max = n->f.p->call_id_chars == PROFILE_CHARS_NINE ? 9 : n->f.p->call_id_max;

    if (native_accepts_id(n->f.p, id)) {
        return false;
    }
    if (edit != NULL) {
        native_set_text(
            n, edit, key,
            fit_hash(n->c.arena, id, max > 0 && max < ID_DIGITS ? (size_t)max : ID_DIGITS));
    }
    return true;
}

/* Walks the messages. With @edit, it also walks their copies and changes them. */
static bool native_fit_ids(struct native *n, bool edit)
{
    const char *list = n->f.dialect == DIALECT_RESPONSES ? "input" : "messages";
    const char *inner = n->f.dialect == DIALECT_ANTHROPIC ? "content" : "tool_calls";
    const char *result = native_result_key(n->f.dialect);
    yyjson_mut_arr_iter copies =
        yyjson_mut_arr_iter_with(edit ? yyjson_mut_obj_get(native_edit(n), list) : NULL);
    yyjson_val *m, *part;
    size_t i, len, k, n_parts;
    bool found = false;

    yyjson_arr_foreach(yyjson_obj_get(n->request, list), i, len, m)
    {
        yyjson_mut_val *copy = yyjson_mut_arr_iter_next(&copies);
        yyjson_mut_arr_iter parts = yyjson_mut_arr_iter_with(yyjson_mut_obj_get(copy, inner));
        found = native_fit_id(n, m, copy, result) || found;
        yyjson_arr_foreach(yyjson_obj_get(m, inner), k, n_parts, part)
        {
            yyjson_mut_val *part_copy = yyjson_mut_arr_iter_next(&parts);
            found = native_fit_id(n, part, part_copy, "id") || found;
            found = native_fit_id(n, part, part_copy, result) || found;
        }
    }
    return found;
}

const char *fit_native(struct arena *a, struct slice body, const struct translate_target *to,
                       unsigned what, struct buf *out)
{
    struct native n = {.f = {.client = to->dialect, .dialect = to->dialect, .to = to}};
    char *text = NULL;
    size_t len = 0;

    if (json_parse_loose_raw(body, &n.source) != 0) {
        return NULL;
    }
    conv_init(&n.c, a);
    n.f.c = &n.c;
    n.f.p = to->profile;
    n.request = yyjson_doc_get_root(n.source);
    if ((what & FIT_SETTINGS) && to->dialect == DIALECT_GEMINI) {
        native_fit_gemini(&n);
    } else if ((what & FIT_SETTINGS) && yyjson_is_obj(n.request)) {
        native_fit_limit(&n);
        native_fit_reasoning(&n);
        native_fit_sampling(&n);
        native_fit_user(&n);
    }
    if ((what & FIT_CALL_IDS) && native_fit_ids(&n, false)) {
        (void)native_fit_ids(&n, true);
        conv_ignore(&n.c, "tool_call_id");
    }
    if (n.doc != NULL) {
        text = yyjson_mut_write(n.doc, YYJSON_WRITE_ALLOW_INVALID_UNICODE, &len);
    }
    if (text != NULL && out != NULL) {
        buf_add(out, text, len);
    }
    mem_free(text);
    yyjson_mut_doc_free(n.doc);
    yyjson_doc_free(n.source);
    return len > 0 ? arena_strdup(a, slice_str(n.c.ignored)) : NULL;
}

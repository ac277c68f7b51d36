/* Writes a request that has a record's facts and no content. The translator then says what a target
 * makes of it, so the replay needs no rules of its own about that. */
#include <stdio.h>

#include "base/check.h"
#include "base/jsonw.h"
#include "node/admission/parameters.h"
#include "node/replay/attempt.h"

struct specimen {
    struct jsonw w;
    enum dialect dialect;
    const struct chat_facts *chat;
    unsigned parameters;
    bool searches;
};

/* Writes {"@key": {"@member": "@word"}} into the open object. */
static void specimen_option(struct jsonw *w, const char *key, const char *member, const char *word)
{
    jsonw_kobj(w, key);
    jsonw_kstr(w, member, word);
    jsonw_obj_end(w);
}

static void specimen_function(struct specimen *s, uint64_t no)
{
    const bool is_wrapped = s->dialect == DIALECT_OPENAI;
    struct jsonw *w = &s->w;
    char name[24];

    (void)snprintf(name, sizeof name, "f%llu", (unsigned long long)no);
    jsonw_obj(w);
    if (is_wrapped || s->dialect == DIALECT_RESPONSES) {
        jsonw_kstr(w, "type", "function");
    }
    if (is_wrapped) {
        jsonw_kobj(w, "function");
    }
    jsonw_kstr(w, "name", name);
    specimen_option(w, s->dialect == DIALECT_ANTHROPIC ? "input_schema" : "parameters", "type",
                    "object");
    if (is_wrapped) {
        jsonw_obj_end(w);
    }
    jsonw_obj_end(w);
}

static void specimen_tools(struct specimen *s)
{
    static const char *const searches[DIALECT_N_] = {
        [DIALECT_ANTHROPIC] = "{\"type\":\"web_search_20250305\",\"name\":\"web_search\"}",
        [DIALECT_RESPONSES] = "{\"type\":\"web_search\"}",
        [DIALECT_GEMINI] = "{\"googleSearch\":{}}"};
    const char *search = s->searches ? searches[s->dialect] : NULL;
    const bool is_grouped = s->dialect == DIALECT_GEMINI && s->chat->n_tools > 0;
    struct jsonw *w = &s->w;

    jsonw_karr(w, "tools");
    if (is_grouped) {
        jsonw_obj(w);
        jsonw_karr(w, "functionDeclarations");
    }
    for (uint64_t i = search != NULL && !is_grouped; i < s->chat->n_tools; i++) {
        specimen_function(s, i);
    }
    if (is_grouped) {
        jsonw_arr_end(w);
        jsonw_obj_end(w);
    }
    if (search != NULL) {
        jsonw_raw(w, slice_str(search));
    }
    jsonw_arr_end(w);
}

/* Writes those of @wanted that the request has. */
static void specimen_parameters(struct specimen *s, unsigned wanted)
{
    static const struct {
        enum dialect dialect;
        unsigned parameter;
        const char *key, *json;
    } rows[] = {
        {DIALECT_OPENAI, PARAMETER_LOGPROBS, "logprobs", "true"},
        {DIALECT_OPENAI, PARAMETER_STOP, "stop", "[\"x\"]"},
        {DIALECT_OPENAI, PARAMETER_FORCED_CALL, "tool_choice", "\"required\""},
        {DIALECT_OPENAI, PARAMETER_FORMAT, "response_format", "{\"type\":\"json_object\"}"},
        {DIALECT_OPENAI, PARAMETER_REASONING, "reasoning_effort", "\"medium\""},
        {DIALECT_OPENAI, PARAMETER_NO_REASONING, "reasoning_effort", "\"none\""},
        {DIALECT_ANTHROPIC, PARAMETER_STOP, "stop_sequences", "[\"x\"]"},
        {DIALECT_ANTHROPIC, PARAMETER_FORCED_CALL, "tool_choice", "{\"type\":\"any\"}"},
        {DIALECT_ANTHROPIC, PARAMETER_FORMAT, "output_format",
         "{\"type\":\"json_schema\",\"schema\":{\"type\":\"object\"}}"},
        {DIALECT_ANTHROPIC, PARAMETER_REASONING, "thinking", "{\"type\":\"adaptive\"}"},
        {DIALECT_ANTHROPIC, PARAMETER_NO_REASONING, "thinking", "{\"type\":\"disabled\"}"},
        {DIALECT_RESPONSES, PARAMETER_LOGPROBS, "top_logprobs", "1"},
        {DIALECT_RESPONSES, PARAMETER_STOP, "stop_sequences", "[\"x\"]"},
        {DIALECT_RESPONSES, PARAMETER_FORCED_CALL, "tool_choice", "\"required\""},
        {DIALECT_RESPONSES, PARAMETER_FORMAT, "text", "{\"format\":{\"type\":\"json_object\"}}"},
        {DIALECT_RESPONSES, PARAMETER_REASONING, "reasoning", "{\"effort\":\"medium\"}"},
        {DIALECT_RESPONSES, PARAMETER_NO_REASONING, "reasoning", "{\"effort\":\"none\"}"},
        {DIALECT_GEMINI, PARAMETER_LOGPROBS, "responseLogprobs", "true"},
        {DIALECT_GEMINI, PARAMETER_STOP, "stopSequences", "[\"x\"]"},
        {DIALECT_GEMINI, PARAMETER_FORCED_CALL, "toolConfig",
         "{\"functionCallingConfig\":{\"mode\":\"ANY\"}}"},
        {DIALECT_GEMINI, PARAMETER_FORMAT, "responseMimeType", "\"application/json\""},
        {DIALECT_GEMINI, PARAMETER_REASONING, "thinkingConfig", "{\"thinkingBudget\":-1}"},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        if (rows[i].dialect == s->dialect && (rows[i].parameter & s->parameters & wanted) != 0) {
            jsonw_kraw(&s->w, rows[i].key, slice_str(rows[i].json));
        }
    }
}

static void specimen_settings(struct specimen *s, const char *output_key, const char *n_key)
{
    unsigned wanted = ~(unsigned)PARAMETER_FORCED_CALL;

    if (s->chat->max_output > 0) {
        jsonw_ki64(&s->w, output_key, s->chat->max_output);
    }
    if (s->chat->n > 1) {
        jsonw_ki64(&s->w, n_key, s->chat->n);
    }
    if (s->chat->thinking > 0) {
        jsonw_kobj(&s->w, "thinking");
        jsonw_kstr(&s->w, "type", "enabled");
        jsonw_ki64(&s->w, "budget_tokens", s->chat->thinking);
        jsonw_obj_end(&s->w);
        wanted &= ~(unsigned)(PARAMETER_REASONING | PARAMETER_NO_REASONING);
    } else if ((s->parameters & PARAMETER_NO_REASONING) != 0) {
        wanted &= ~(unsigned)PARAMETER_REASONING;
    }
    specimen_parameters(s, wanted);
}

void replay_write_specimen(const struct replay_call *c, const struct chat_facts *chat,
                           struct buf *out)
{
    struct specimen s = {.dialect = (enum dialect)FACT(&c->recorded, dialect),
                         .chat = chat,
                         .parameters = (unsigned)FACT(&c->recorded, parameters),
                         .searches =
                             FACT(&c->recorded, hosted) || FACT(&c->recorded, search_options)};
    const char *tier = price_tier_name(chat->likely_tier);
    struct jsonw *w = &s.w;

    jsonw_init_obj(w, out);
    jsonw_kstr(w, "model", "m");
    if (s.dialect == DIALECT_GEMINI) {
        jsonw_kraw(w, "contents", SLICE("[{\"role\":\"user\",\"parts\":[{\"text\":\"x\"}]}]"));
        jsonw_kobj(w, "generationConfig");
        specimen_settings(&s, "maxOutputTokens", "candidateCount");
        jsonw_obj_end(w);
    } else if (s.dialect == DIALECT_RESPONSES) {
        jsonw_kstr(w, "input", "x");
        specimen_settings(&s, "max_output_tokens", "n");
    } else {
        jsonw_kraw(w, "messages", SLICE("[{\"role\":\"user\",\"content\":\"x\"}]"));
        specimen_settings(&s, "max_tokens", "n");
    }
    if (chat->n_tools > 0 || s.searches) {
        specimen_tools(&s);
        specimen_parameters(&s, PARAMETER_FORCED_CALL);
    }
    if (chat->hosted_tools && s.dialect == DIALECT_OPENAI) {
        jsonw_kraw(w, "web_search_options", SLICE("{}"));
    }
    if (chat->likely_tier == USAGE_TIER_FAST) {
        jsonw_kstr(w, "speed", tier);
    } else if (!chat->tier_open) {
        jsonw_kstr(w, "service_tier", tier != NULL ? tier : "default");
    }
    jsonw_obj_end(w);
}

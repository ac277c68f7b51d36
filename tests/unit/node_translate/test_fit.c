/* Tests that requests are fitted to the model, and that each lossy change is reported. JSON is
 * written with single quotes here. */
#include "node/llm/profile/profile.h"
#include "node/llm/translate/fit/rejects.h"
#include "node/llm/translate/response.h"
#include "tests/unit/node_translate/kit.h"

#define CHAT      DIALECT_OPENAI
#define MESSAGES  DIALECT_ANTHROPIC
#define RESPONSES DIALECT_RESPONSES
#define GEMINI    DIALECT_GEMINI
#define CONVERSE  DIALECT_BEDROCK

#define USER(content)      "{'role':'user','content':" content "}"
#define ASSISTANT(content) "{'role':'assistant','content':" content "}"
#define TURNS(turns, more) "{'model':'x','messages':[" turns "]" more "}"
#define ASK(more)          TURNS(USER("'hi'"), "," more)
#define TOOL(name, more)   "{'name':'" name "','input_schema':{'type':'object'}" more "}"
#define FUNCTION(schema, more) \
    "'tools':[{'type':'function','function':{'name':'f','parameters':" schema more "}}]"
#define FORMAT(schema, more) \
    "'response_format':{'type':'json_schema','json_schema':{'name':'n','schema':" schema more "}}"
#define USE(name)       ASSISTANT("[{'type':'tool_use','id':'toolu_1','name':'" name "'}]")
#define RESULT(content) "{'type':'tool_result','tool_use_id':'toolu_1','content':" content "}"
#define MARK            ",'cache_control':{'type':'ephemeral'}"
#define HOUR            ",'cache_control':{'type':'ephemeral','ttl':'1h'}"
#define TEXT(s, more)   "{'type':'text','text':'" s "'" more "}"
#define PDF(more)                                                             \
    "{'type':'document','source':{'type':'base64','media_type':'application/" \
    "pdf','data':'JVBERg=='}" more "}"
#define IMAGE \
    "{'type':'image','source':{'type':'base64','media_type':'image/png','data':'" PNG "'}}"
#define CITY "{'type':'object','properties':{'city':{'type':'string'}}}"
#define MAP                                                                                        \
    "{'type':'object','properties':{'m':{'type':'object','additionalProperties':{'type':'integer'" \
    "}}}}"
#define LONG           "mcp__tracker__a_name_that_goes_on_and_on_and_on_and_on__list_open_tickets"
#define SEARCH(more)   "'tools':[{'type':'web_search_20250305','name':'web_search'" more "}]"
#define CONFIG(schema) "'output_config':{'format':{'type':'json_schema','schema':" schema "}}"
#define THINK(more)    "{'generationConfig':{'thinkingConfig':{" more "}}}"
#define ODD_TOOL       "'tools':[{'name':'f','input_schema':{'properties':{'id[]':{}}}}]"

struct fit_case {
    enum dialect from, to;
    const char *model, *body;
    const char *sent[4]; /* The provider's request contains these, in order. */
    const char *not_sent, *ignored;
    const char *refused; /* The field that the error names. */
    int64_t output_max;
    const char *settings; /* They change the built-in profile. */
    bool lenient, vertex, counts;
};

static struct slice quoted(struct arena *a, const char *text)
{
    char *copy = arena_strdup(a, slice_str(text));

    for (char *p = strchr(copy, '\''); p != NULL; p = strchr(p, '\'')) {
        *p = '"';
    }
    return slice_str(copy);
}

static void check_sent(struct arena *a, const struct fit_case *c, struct slice all,
                       const char *ignored)
{
    struct slice rest = all;

    for (size_t i = 0; i < ARRAY_LEN(c->sent) && c->sent[i] != NULL; i++) {
        size_t at = slice_search(rest, quoted(a, c->sent[i]));
        if (at == rest.n) {
            fail_msg("%s: %s is not in %.*s", c->model, c->sent[i], SLICE_FMT(all));
        }
        rest = slice_of(rest.p + at + 1, rest.n - at - 1);
    }
    if (c->not_sent != NULL && slice_search(all, quoted(a, c->not_sent)) < all.n) {
        fail_msg("%s: %s is in %.*s", c->model, c->not_sent, SLICE_FMT(all));
    }
    if (strcmp(ignored, c->ignored != NULL ? c->ignored : "") != 0) {
        fail_msg("%s: \"%s\" is reported for %s", c->model, ignored, c->body);
    }
}

static void check(const struct fit_case *c)
{
    struct model_profile profile;
    const struct translate_target to = {c->to,
                                        slice_str(c->model),
                                        &profile,
                                        c->output_max,
                                        .lenient = c->lenient,
                                        .counts = c->counts,
                                        .vertex = c->vertex};
    struct translate_error err = {0};
    struct translate *t = NULL;
    const char *ignored;
    struct arena a;
    struct buf out;

    profile_find(NULL, c->to, to.model, &profile);
    profile.output_max = c->output_max;
    assert_true(profile_apply(&profile, slice_str(c->settings != NULL ? c->settings : "")));
    arena_init(&a, NULL);
    buf_init(&out, 1u << 20);
    if (c->from == c->to) {
        struct translate_target own = to;
        own.repairs = FIT_SETTINGS | fit_rejects_call_ids(body_of_text(quoted(&a, c->body)), &to);
        ignored = translate_repair(&a, quoted(&a, c->body), NULL, &own, &out);
        assert_int_equal(ignored != NULL, out.n > 0);
        check_sent(&a, c, buf_slice(&out), ignored != NULL ? ignored : "");
    } else if ((t = translate_request(&a, c->from, quoted(&a, c->body), &to, &out, &err)) != NULL) {
        assert_null(c->refused);
        check_sent(&a, c, buf_slice(&out), translate_ignored(t));
    } else if (c->refused == NULL || strcmp(c->refused, err.param) != 0 || !err.unsupported) {
        fail_msg("%s: %s", c->body, err.text.text);
    }
    translate_free(t);
    buf_deinit(&out);
    arena_deinit(&a);
}

static void check_all(void **state)
{
    for (const struct fit_case *c = *state; c->model != NULL; c++) {
        check(c);
    }
}

/* clang-format off */
static struct fit_case limits[] = {
    {MESSAGES, CHAT, "gpt-4o", ASK("'max_tokens':32000,'output_config':{'effort':'high'}"),
     {"'max_completion_tokens':16384"}, "effort", "max_tokens, reasoning_effort",
     .output_max = 16384},
    {MESSAGES, RESPONSES, "gpt-5", ASK("'max_tokens':1"), {"'max_output_tokens':16"},
     .ignored = "max_tokens"},
    {CHAT, CONVERSE, "us.anthropic.claude-sonnet-4-5", ASK("'n':1"), {"'maxTokens':64000"},
     .output_max = 64000},
    {CHAT, CONVERSE, "amazon.nova-pro-v1:0", ASK("'n':1"), .not_sent = "maxTokens",
     .output_max = 5000},
    /* The limit includes the thinking budget. */
    {MESSAGES, CONVERSE, "claude-haiku-4-5",
     ASK("'max_tokens':32000,'thinking':{'type':'enabled','budget_tokens':31999}"),
     {"'maxTokens':32000", "'budget_tokens':31999"}, .output_max = 64000},
    {CHAT, MESSAGES, "claude-haiku-4-5", ASK("'max_tokens':3000,'reasoning_effort':'high'"),
     .sent = {"'budget_tokens':1500", "'max_tokens':3000"}},
    {CHAT, MESSAGES, "claude-haiku-4-5", ASK("'max_tokens':500,'reasoning_effort':'high'"),
     {"'max_tokens':500"}, "thinking", .ignored = "reasoning_effort"},
    {MESSAGES, GEMINI, "gemini-2.5-flash",
     ASK("'max_tokens':32000,'thinking':{'type':'enabled','budget_tokens':31999}"),
     {"'thinkingBudget':24576"}, .ignored = "thinking.budget_tokens"},
    {0}};

static struct fit_case reasoning[] = {
    {MESSAGES, GEMINI, "gemini-2.5-flash", ASK("'thinking':{'type':'adaptive'}"),
     .sent = {"'thinkingBudget':-1,'includeThoughts':true"}},
    {MESSAGES, GEMINI, "gemini-2.5-flash", ASK("'thinking':{'type':'disabled'}"),
     .sent = {"'thinkingConfig':{'thinkingBudget':0}"}},
    {MESSAGES, GEMINI, "gemini-3.1-pro", ASK("'thinking':{'type':'disabled'}"),
     {"'thinkingConfig':{'thinkingLevel':'low'}"}, .ignored = "thinking"},
    {MESSAGES, RESPONSES, "gpt-5.1", ASK("'thinking':{'type':'adaptive'},'top_p':0.5"),
     {"'effort':'medium'"}, "top_p", .ignored = "top_p"},
    {MESSAGES, CHAT, "local", ASK("'thinking':{'type':'adaptive'}"), .not_sent = "effort",
     .ignored = "thinking"},
    {MESSAGES, CHAT, "gpt-5.1", ASK("'output_config':{'effort':'max'}"),
     {"'reasoning_effort':'high'"}, .ignored = "reasoning_effort"},
    {MESSAGES, CHAT, "gpt-5.4", ASK("'output_config':{'effort':'low'},'tools':[" TOOL("f", "") "]"),
     {"'tools'"}, "effort", .ignored = "reasoning_effort"},
    {CHAT, MESSAGES, "claude-opus-5", ASK("'reasoning_effort':'none'"),
     .sent = {"'thinking':{'type':'disabled'}"}},
    {CHAT, MESSAGES, "claude-opus-5-5", ASK("'reasoning_effort':'none'"), {"'effort':'low'"},
     "disabled", .ignored = "reasoning_effort"},
    {MESSAGES, CONVERSE, "claude-haiku-4-5",
     ASK("'max_tokens':9000,'thinking':{'type':'adaptive'}"),
     .sent = {"'type':'enabled','budget_tokens':4096"}},
    /* A tool loop that began without reasoning cannot continue with a budget. */
    {MESSAGES, CONVERSE, "claude-haiku-4-5",
     TURNS(USER("'hi'") "," USE("f") "," USER("[" RESULT("'ok'") "]"),
           ",'max_tokens':9000,'thinking':{'type':'enabled','budget_tokens':2000}"),
     .not_sent = "thinking", .ignored = "thinking"},
    {0}};

static struct fit_case sampling[] = {
    {CHAT, CONVERSE, "amazon.nova-pro-v1:0", ASK("'temperature':0.5,'top_p':0.9"),
     .sent = {"'temperature':0.5,'topP':0.9"}},
    {CHAT, CONVERSE, "claude-haiku-4-5", ASK("'temperature':15e-1,'top_p':0.9"),
     {"'temperature':1}"}, .ignored = "top_p, temperature"},
    {MESSAGES, CHAT, "gpt-4o", ASK("'stop_sequences':['a','b','c','d','e']"),
     {"'stop':['a','b','c','d']"}, .ignored = "stop"},
    {CHAT, CONVERSE, "claude-haiku-4-5", ASK("'stop':[' ','x']"), {"'stopSequences':['x']"},
     .ignored = "stop"},
    {CHAT, GEMINI, "gemini-2.5-flash", ASK("'seed':4294967296"), .not_sent = "seed",
     .ignored = "seed"},
    {0}};

static struct fit_case names[] = {
    {MESSAGES, CHAT, "gpt-5",
     TURNS(USER("'hi'") "," USE(LONG) "," USER("[" RESULT("'ok'") "]"),
           ",'tools':[" TOOL(LONG, "") "],'tool_choice':{'type':'tool','name':'" LONG "'}"),
     {"open_tickets_", "open_tickets_", "open_tickets_"}, .not_sent = LONG},
    {MESSAGES, GEMINI, "gemini-3-pro", ASK("'tools':[" TOOL("3d", "") "," TOOL(LONG, "") "]"),
     .sent = {"'_3d_", LONG}},
    {MESSAGES, CONVERSE, "nova",
     ASK("'tools':[" TOOL("answer",
     "") "],'output_config':{'format':{'type':'json_schema','schema':"
         CITY "}}"),
     {"'answer_", "'answer'", "'any'"}, .ignored = "response_format.strict"},
    {MESSAGES, CONVERSE, "claude-opus-5",
     TURNS(USER("'hi'") "," USE("f") "," USER("[" RESULT("'ok'") "]"), "," ODD_TOOL),
     .sent = {"'input':{'value':{}}", "'properties':{'value':{'type':'object'"}},
    {MESSAGES, CHAT, "m", ASK("'metadata':{'user_id':'" LONG "'}"), {"'user':'"},
     .not_sent = "mcp"},
    {CHAT, MESSAGES, "m", ASK("'user':'ada@example.org'"), {"'user_id':'"}, .not_sent = "@"},
    {MESSAGES, CHAT, "mistral-large", TURNS(USER("'hi'") "," USE("f") ","
                                            USER("[" RESULT("'ok'") "," TEXT("and?", "") "]"), ""),
     .sent = {"'id':'q00000000'", "'tool_call_id':'q00000000'", "'role':'assistant'", "and?"}},
    {0}};

#define LATE TURNS(USER("'hi'") ",{'role':'system','content':'brief'}", ",'system':'kind'")
static struct fit_case order[] = {
    {MESSAGES, CHAT, "qwen3", LATE, {"'user','content':[{'type':'text','text':'hi'}", "brief"},
     .ignored = "messages.role"},
    {MESSAGES, CONVERSE, "nova",
     ASK("'system':[" TEXT("x-anthropic-billing-header: v=1;", "") "," TEXT("kind", "") "]"),
     {"'system':[{'text':'kind'}]"}, .ignored = "x-anthropic-billing-header"},
    {MESSAGES, CHAT, "gpt-5", LATE, .sent = {"{'role':'system','content':'brief'}"}},
    {CHAT, CONVERSE, "nova", TURNS(ASSISTANT("'Welcome'") "," USER("'hi'"), ""),
     .sent = {"'messages':[{'role':'user'", "Welcome"}},
    {CHAT, MESSAGES, "claude-haiku-4-5", TURNS(USER("'hi'") "," ASSISTANT("'It is '"), ""),
     .sent = {"'It is'"}},
    {CHAT, MESSAGES, "claude-opus-5", TURNS(USER("'hi'") "," ASSISTANT("'It is'"), ""),
     {"'It is'", "'role':'user'"}, .ignored = "prefill"},
    {0}};

#define LOOP(content) TURNS(USER("'hi'") "," USE("f") "," USER("[" RESULT(content) "]"), "")
static struct fit_case media[] = {
    {MESSAGES, CONVERSE, "nova", TURNS(USER("[" PDF("") "," PDF("") "]"), ""),
     .sent = {"'name':'document'", "'name':'document (2)'", "{'text':"}},
    {MESSAGES, CONVERSE, "nova",
     TURNS(USER("[" PDF(",'title':'Grüße'") "," PDF(",'title':'Größe'") "]"), ""),
     .sent = {"Grüße", "'name':'Gr----e'", "Größe", "'name':'Gr----e (2)'"}},
    {MESSAGES, GEMINI, "gemini-3-pro",
     TURNS(USER("[" PDF(",'title':'Lease','context':'A draft'") "]"), ""),
     .sent = {"Lease", "A draft", "inlineData"}},
    {MESSAGES, GEMINI, "gemini-3-pro", LOOP("'{\\'$ref\\':\\'#/a\\'}'"),
     .sent = {"'response':{'output':'{"}},
    {MESSAGES, GEMINI, "gemini-3-pro", LOOP("[" IMAGE "]"),
     .sent = {"'functionResponse'", "'parts':[{'inlineData'"}},
    {MESSAGES, CONVERSE, "meta.llama4", LOOP("[" IMAGE "]"), .sent = {"below.'}]}},{'image'"}},
    {0}};

#define CLAUDE "us.anthropic.claude-sonnet-4-6"
#define POINT  "{'cachePoint':{'type':'default'}}"
#define POINT_HOUR "{'cachePoint':{'type':'default','ttl':'1h'}}"
static struct fit_case caching[] = {
    {CHAT, CONVERSE, CLAUDE, ASK("'n':1"), .not_sent = "cachePoint"},
    {MESSAGES, CONVERSE, CLAUDE, ASK("'tools':[" TOOL("f", HOUR) "]"), .sent = {"toolSpec",
     POINT_HOUR}},
    {MESSAGES, CONVERSE, CLAUDE, ASK("'max_tokens':9" HOUR), .sent = {"{'text':'hi'}," POINT_HOUR}},
    {MESSAGES, CONVERSE, CLAUDE, LOOP("[" TEXT("ok", HOUR) "]"), .sent = {"'ok'}]}}," POINT_HOUR}},
    {MESSAGES, CONVERSE, CLAUDE, TURNS(USER("[" TEXT("a", MARK) "," TEXT("b", "") "," TEXT("",
     HOUR) "]"), ""),
     .sent = {"'a'}," POINT_HOUR, "'b'}," POINT_HOUR}},
    {MESSAGES, CONVERSE, "claude-sonnet-4", TURNS(USER("[" TEXT("a", HOUR) "]"), ""), {POINT},
     .ignored = "cache_control.ttl"},
    {MESSAGES, CONVERSE, "qwen.qwen3", TURNS(USER("[" TEXT("a", MARK) "]"), ""),
     .not_sent = "cachePoint", .ignored = "cache_control"},
    {CHAT, CONVERSE, CLAUDE,
     TURNS(USER("[" TEXT("a", MARK) "," TEXT("b", MARK) "," TEXT("c", MARK) "," TEXT("d", MARK) ","
                TEXT("e", MARK) "]"), ""),
     {"{'text':'a'},{'text':'b'}," POINT}, .ignored = "cache_control"},
    {MESSAGES, CHAT, "anthropic/claude-opus-5", LOOP("[" TEXT("ok", HOUR) "]"),
     {"'content':[{'type':'text','text':'ok'" HOUR},
     .settings = "prompt_cache=marks cache_one_hour=true"},
    {0}};

static struct fit_case schemas[] = {
    {CHAT, GEMINI, "gemini-3-pro", ASK(FUNCTION("{'$ref':'#/$defs/A','$defs':{'A':" CITY "}}", "")),
     .sent = {"'parametersJsonSchema':{'type':'object','properties':{'city'"}},
    {CHAT, GEMINI, "gemini-3-pro", ASK(FUNCTION("{'type':'object','additionalProperties':{}}", "")),
     .sent = {"additionalProperties"}},
    {CHAT, GEMINI, "gemini-3-pro", ASK(FUNCTION("{'anyOf':[" CITY "," MAP "]}", "")),
     .sent = {"'parametersJsonSchema':{'type':'object'", "'anyOf'"}},
    {CHAT, MESSAGES, "claude-opus-5", ASK(FUNCTION("{'anyOf':[" CITY "," MAP "]}", "")),
     {"'properties':{'city'", "'m':"}, "'anyOf'", .ignored = "tools.parameters"},
    {CHAT, MESSAGES, "m",
     ASK(FUNCTION("{'type':'OBJECT','properties':{'l':{'type':'ARRAY','nullable':true}}}", "")),
     .sent = {"{'type':'object','properties':{'l':{'type':['array','null'],'items':{}}}}"}},
    {CHAT, RESPONSES, "gpt-5",
     ASK(FUNCTION("{'type':'object','properties':{'pattern':{'pattern':'\\\\p{L}'}}}", "")),
     {"'pattern':{'description':'pattern: \\\\p{L}'}"}, .ignored = "tools.parameters"},
    {CHAT, CONVERSE, CLAUDE, ASK(FUNCTION(CITY, ",'strict':true")),
     .sent = {"'additionalProperties':false}},'strict':true"}},
    {CHAT, MESSAGES, "claude-opus-5", ASK(FUNCTION(MAP, ",'strict':true")), {"integer"}, "strict",
     .ignored = "tools.strict"},
    {CHAT, MESSAGES, "claude-sonnet-4", ASK(FUNCTION(CITY, ",'strict':true")), .not_sent = "strict",
     .ignored = "tools.strict"},
    {MESSAGES, CHAT, "deepseek-chat", ASK("'tools':[" TOOL("a.b", "") "]"), .sent = {"'a_b_"}},
    {MESSAGES, CHAT, "mistral-large", ASK("'tools':[" TOOL("a/b", "") "]"), .sent = {"'a_b_"}},
    {GEMINI, CHAT, "gpt-5", /* Only the first call has an ID. */
     "{'contents':[{'role':'model','parts':[{'functionCall':{'id':'a','name':'f'}}]},"
     "{'parts':[{'functionResponse':{'id':'a','name':'f','response':{'output':'1'}}}]},"
     "{'role':'model','parts':[{'functionCall':{'name':'f'}}]},"
     "{'parts':[{'functionResponse':{'name':'f','response':{'output':'2'}}}]}]}",
     .sent = {"'tool_call_id':'a','content':'1'", "'tool_call_id':'call_2_0','content':'2'"}},
    {CHAT, MESSAGES, "claude-opus-5", ASK(FORMAT(MAP, "")), {"integer", "'name':'answer'}"},
     .not_sent = "output_config"},
    {MESSAGES, CHAT, "gpt-5",
     ASK("'output_config':{'format':{'type':'json_schema','schema':" CITY "}}"),
     {CITY ",'strict':false"}, .ignored = "response_format.strict"},
    {CHAT, CONVERSE, "claude-opus-5-5", ASK(FORMAT(CITY, "")), {"'system'", "city"}, "toolChoice",
     .ignored = "response_format"},
    {CHAT, CONVERSE, CLAUDE, ASK("'reasoning_effort':'low'," FORMAT(CITY, "")),
     {"adaptive", "'textFormat'", "'schema':'{"}, .not_sent = "toolChoice"},
    {CHAT, GEMINI, "gemini-2.5-flash", ASK(FUNCTION(CITY,
     "") ",'response_format':{'type':'json_object'}"),
     {"JSON"}, "responseMimeType", .ignored = "response_format"},
    {GEMINI, CHAT, "gpt-5",
     "{'contents':[{'parts':[{'text':'hi'}]}],"
     "'generationConfig':{'responseMimeType':'application/json'}}",
     .sent = {"JSON", "json_object"}},
    {CHAT, RESPONSES, "gpt-5", ASK(FORMAT("{'type':'array','items':{'$ref':'#'}}", "")),
     .sent = {"'properties':{'value':{'type':'array','items':{'$ref':'#/$defs/quorate_root'}"}},
    {CHAT, CONVERSE, "claude-opus-5-5", ASK(FUNCTION(CITY, "") ",'tool_choice':'required'"),
     .refused = "tool_choice"},
    {0}};

#define GUARDRAIL "'guardrailConfig':{'guardrailIdentifier':'g1','guardrailVersion':'1'}"
#define FILTERS(level) "[{'category':'HARM_CATEGORY_HARASSMENT','threshold':'" level "'}]"
static struct fit_case safety[] = {
    {CHAT, CONVERSE, "nova", ASK(GUARDRAIL), .sent = {GUARDRAIL}},
    {CHAT, MESSAGES, "m", ASK(GUARDRAIL), .refused = "guardrailConfig", .lenient = true},
    {CHAT, GEMINI, "m", ASK("'safety_settings':" FILTERS("BLOCK_ONLY_HIGH")),
     .sent = {"'safetySettings':" FILTERS("BLOCK_ONLY_HIGH")}},
    {CHAT, MESSAGES, "m", ASK("'safety_settings':" FILTERS("BLOCK_ONLY_HIGH")),
     .refused = "safety_settings", .lenient = true},
    {CHAT, MESSAGES, "m", ASK("'safety_settings':" FILTERS("OFF")), .ignored = "safety_settings"},
    {MESSAGES, RESPONSES, "gpt-5", ASK(SEARCH(",'allowed_domains':['example.org'],'max_uses':2")),
     {"'allowed_domains':['example.org']"}, .ignored = "max_uses"},
    {MESSAGES, GEMINI, "gemini-3-pro", ASK(SEARCH(",'allowed_domains':['example.org']")),
     .refused = "allowed_domains", .lenient = true},
    {MESSAGES, RESPONSES, "gpt-5", ASK(SEARCH(",'blocked_domains':['example.org']")),
     .refused = "blocked_domains", .lenient = true},
    {MESSAGES, GEMINI, "gemini-3-pro", ASK(SEARCH(",'blocked_domains':['example.org']")),
     {"'excludeDomains':['example.org']"}, .vertex = true},
    {CHAT, GEMINI, "gemini-3-pro", ASK(FUNCTION(CITY, "") ",'web_search_options':{}"),
     .sent = {"'includeServerSideToolInvocations':true"}},
    {MESSAGES, GEMINI, "gemini-3-pro", ASK("'system':'s'"), {"'contents'"},
     "generateContentRequest",
     .vertex = true, .counts = true},
    {0}};

#define AGENT(more) ASK("'max_tokens':32000,'thinking':{'type':'adaptive'},'x':1.50" more)
static struct fit_case same_dialect[] = {
    {MESSAGES, MESSAGES, "claude-opus-5",
     AGENT(",'output_config':{'effort':'high'},'temperature':1"),
     .not_sent = "model"},
    {MESSAGES, MESSAGES, "claude-haiku-4-5", AGENT(",'output_config':{'effort':'high'}"),
     {"'max_tokens':8000,'thinking':{'type':'enabled','budget_tokens':4096},'x':1.50}"},
     .ignored = "max_tokens, thinking, reasoning_effort", .output_max = 8000},
    {MESSAGES, MESSAGES, "claude-opus-5",
     ASK("'thinking':{'type':'enabled','budget_tokens':9000},'top_k':5"),
     {"'thinking':{'type':'adaptive'},'output_config':{'effort':'high'}"}, "top_k",
     .ignored = "thinking, top_k"},
    {CHAT, CHAT, "gpt-4o", ASK("'temperature':0,'reasoning_effort':'low'"), {"'temperature':0}"},
     .ignored = "reasoning_effort"},
    {CHAT, CHAT, "o3", ASK("'max_tokens':50"), {"'max_completion_tokens':50"},
     .ignored = "max_tokens"},
    {RESPONSES, RESPONSES, "gpt-5",
     "{'temperature':0,'reasoning':{'effort':'none','summary':'auto'}}",
     {"{'reasoning':{'effort':'minimal','summary':'auto'}}"},
     .ignored = "reasoning_effort, temperature"},
    {CHAT, CHAT, "mistral-large",
     TURNS("{'role':'assistant','tool_calls':[{'id':'abcDEF123','function':{'name':'f'}},"
           "{'id':'a','function':{'name':'f'}}]},{'role':'tool','tool_call_id':'a'}", ""),
     {"'abcDEF123'", "'q00000000'", "'q00000000'"}, .ignored = "tool_call_id"},
    {MESSAGES, MESSAGES, "claude-opus-5",
     TURNS(ASSISTANT("[{'type':'tool_use','name':'f','id':'f:0'},{ 'id':'f:1' }]") ","
           USER("[{'type':'tool_result','tool_use_id' : 'f:0'}]"), ""),
     {"'id':'call_quorate_0'", "{ 'id':'f:1' }", "'tool_use_id':'call_quorate_0'"},
     .ignored = "tool_call_id"},
    {RESPONSES, RESPONSES, "gpt-5",
     "{'input':[{'type':'function_call','name':'f','call_id':'" LONG "'}],'max_output_tokens':1}",
     {"'max_output_tokens':16"}, "mcp__", .ignored = "tool_call_id, max_tokens"},
    {CHAT, CHAT, "gpt-4o", ASK("'user':'ada','safety_identifier':'" LONG "'"), {"'user':'ada'"},
     "mcp__", .ignored = "user"},
    {MESSAGES, MESSAGES, "claude-opus-5", ASK("'metadata':{'user_id':'ab'}"), {"'user_id':'f'"},
     .ignored = "user", .settings = "max_user_id_length=1"},
    {GEMINI, GEMINI, "gemini-2.5-flash",
     "{'generation_config':{'max_output_tokens':99,'presencePenalty':1,"
     "'thinking_config':{'thinking_budget':32768,'x':1}}}",
     {"{'max_output_tokens':50,'thinking_config':{'thinking_budget':24576,'x':1}}"},
     .ignored = "maxOutputTokens, thinkingConfig, presencePenalty", .output_max = 50},
    {GEMINI, GEMINI, "gemini-2.5-flash", THINK("'thinkingLevel':'LOW'"),
     {"{'thinkingBudget':1024}"}, .ignored = "thinkingConfig"},
    {GEMINI, GEMINI, "gemini-2.5-pro", THINK("'thinkingBudget':0"), {"{'thinkingBudget':128}"},
     .ignored = "thinkingConfig"},
    {GEMINI, GEMINI, "gemini-3.1-pro", THINK("'thinkingBudget':0"), {"{'thinkingLevel':'low'}"},
     .ignored = "thinkingConfig"},
    {GEMINI, GEMINI, "gemini-2.0-flash", THINK("'thinkingBudget':500"), .not_sent = "think",
     .ignored = "thinkingConfig"},
    {GEMINI, GEMINI, "gemini-3.1-pro", THINK("'thinkingBudget':500"), .not_sent = "think"},
    {GEMINI, GEMINI, "gemini-2.5-pro", THINK("'thinkingBudget':-1"), .not_sent = "think"},
    {0}};
/* clang-format on */

/* Returns the client's response if the provider answers with the chat completion @message. A $ in
 * it stands for the name of the tool that the provider was sent. */
static const char *round_trip(struct arena *a, const char *model, const char *body,
                              const char *message)
{
    static const struct chat_usage usage = {.known = true};
    const struct translate_target to = {.dialect = CHAT, .model = slice_str(model)};
    size_t before = strcspn(message, "$");
    struct translate_error err = {0};
    struct slice reply, name = SLICE("");
    struct translate *t;
    struct chunkq doc;
    struct buf out;
    char *text;

    buf_init(&out, 1u << 20);
    t = translate_request(a, MESSAGES, quoted(a, body), &to, &out, &err);
    assert_non_null(t);
    if (message[before] != 0) {
        name.p = out.p + slice_search(buf_slice(&out), SLICE("\"name\":\"")) + 8;
        name.n = slice_find(slice_of(name.p, (size_t)(out.p + out.n - name.p)), '"');
    }
    reply = quoted(a, arena_printf(a, "{'choices':[{'finish_reason':'stop','message':%.*s%.*s%s}]}",
                                   (int)before, message, SLICE_FMT(name),
                                   message + before + (name.n > 0)));
    chunkq_init(&doc);
    chunkq_add_copy(&doc, reply.p, reply.n);
    translate_begin_response(t, "req_1", &usage, 1);
    assert_int_equal(translate_document(t, &doc), 0);
    text = arena_zalloc(a, doc.n_bytes + 1);
    (void)chunkq_peek(&doc, 0, text, doc.n_bytes);
    chunkq_deinit(&doc);
    translate_free(t);
    buf_deinit(&out);
    return text;
}

#define CALLED(args) "{'tool_calls':[{'id':'c','function':{'name':'$','arguments':'" args "'}}]}"

static void test_response_is_restored(void **state)
{
    static const char *const cases[][4] = {
        {"gpt-5", ASK("'tools':[" TOOL(LONG, "") "]"), CALLED("{}"), "'name':'" LONG "'"},
        {"claude-opus-5", ASK(ODD_TOOL), CALLED("{\\'value\\':{\\'id[]\\':1.50}}"),
         "'name':'f','input':{'id[]':1.50}"},
        {"gpt-5", ASK(CONFIG("{'type':'array'}")), "{'content':'{\\'value\\':[1.50]}'}",
         "'text':'[1.50]'"},
        {"gpt-3.5-turbo", ASK(CONFIG("{'type':'array'}")), "{'content':'[1]'}", "'text':'[1]'"}};
    struct arena a;

    (void)state;
    arena_init(&a, NULL);
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const char *got = round_trip(&a, cases[i][0], cases[i][1], cases[i][2]);
        if (strstr(got, quoted(&a, cases[i][3]).p) == NULL) {
            fail_msg("%s is not in %s", cases[i][3], got);
        }
    }
    arena_deinit(&a);
}

#define TABLE(cases) {#cases, check_all, NULL, NULL, cases}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TABLE(limits),
        TABLE(reasoning),
        TABLE(sampling),
        TABLE(names),
        TABLE(order),
        TABLE(media),
        TABLE(caching),
        TABLE(schemas),
        TABLE(safety),
        TABLE(same_dialect),
        cmocka_unit_test(test_response_is_restored),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}

#include "node/pipeline/request/agent.h"

static const struct agent_row {
    enum agent_kind kind;
    const char *name;
    /* Header names, separated by spaces. The first one that is present counts. */
    const char *session_headers, *subagent_headers;
} agents[] = {
    [AGENT_CLAUDE_CODE] = {AGENT_CLAUDE_CODE, "claude-code", "x-claude-code-session-id",
                           "x-claude-code-agent-id"},
    [AGENT_CODEX] = {AGENT_CODEX, "codex", "session-id session_id", "thread-id"},
    [AGENT_GEMINI_CLI] = {AGENT_GEMINI_CLI, "gemini-cli", "", ""},
    /* A subagent has a session of its own, and names the main one as its parent. */
    [AGENT_OPENCODE] = {AGENT_OPENCODE, "opencode",
                        "x-parent-session-id x-session-id x-session-affinity",
                        "x-session-id x-session-affinity"},
    [AGENT_AI_SDK] = {AGENT_AI_SDK, "ai-sdk", "", ""},
};

/* Every request comes through here, so the first letter rules most clients out. */
static const struct agent_row *agent_row_of(const struct headers *h)
{
    const struct slice text = headers_get(h, "user-agent");

    switch (text.n > 0 ? text.p[0] : 0) {
    case 'c':
    case 'C':
        if (slice_starts(text, SLICE("claude-cli/")) || slice_starts(text, SLICE("claude-code/"))) {
            return &agents[AGENT_CLAUDE_CODE];
        }
        /* The rest names its front end: codex_exec, codex-tui, "Codex Desktop". */
        return slice_starts(text, SLICE("codex")) || slice_starts(text, SLICE("Codex "))
                   ? &agents[AGENT_CODEX]
                   : NULL;
    case 'G':
        return slice_starts(text, SLICE("GeminiCLI")) ? &agents[AGENT_GEMINI_CLI] : NULL;
    case 'o':
        return slice_starts(text, SLICE("opencode/")) ? &agents[AGENT_OPENCODE] : NULL;
    case 'a':
        return slice_starts(text, SLICE("ai/")) || slice_starts(text, SLICE("ai-sdk"))
                   ? &agents[AGENT_AI_SDK]
                   : NULL;
    default:
        return NULL;
    }
}

/* The agent did not send its ids for the gateway, so an odd one is no reason to refuse it. */
static struct slice agent_id(struct slice text)
{
    for (size_t i = 0; i < text.n; i++) {
        if ((unsigned char)text.p[i] <= ' ' || (unsigned char)text.p[i] >= 0x7f) {
            return SLICE("");
        }
    }
    return text.n > 0 && text.n <= NAME_BYTES_MAX ? text : SLICE("");
}

static struct slice agent_header(const struct headers *h, const char *names)
{
    for (struct slice rest = slice_str(names); rest.n > 0;) {
        const struct slice name = scan_word(&rest);
        for (size_t i = 0; i < h->n; i++) {
            if (slice_eq(h->v[i].name, name)) {
                return agent_id(h->v[i].value);
            }
        }
    }
    return SLICE("");
}

const struct agent *agent_detect(const struct headers *h, struct arena *a)
{
    const struct agent_row *row = agent_row_of(h);
    struct agent *found;

    if (row == NULL) {
        return NULL;
    }
    found = arena_alloc(a, sizeof *found);
    *found = (struct agent){row->kind, row->name, agent_header(h, row->session_headers),
                            agent_header(h, row->subagent_headers)};
    if (slice_eq(found->subagent, found->session)) {
        found->subagent = SLICE(""); /* It is the main thread. */
    }
    return found;
}

/* Claude Code's metadata.user_id is not a person. It holds the ids of the device, the account and
 * the session, as JSON or, in older versions, as "user_..._account_..._session_ID". */
static const char agent_session_mark[] = "_session_";

bool agent_is_session_id(struct slice user)
{
    return slice_starts(user, SLICE("user_"))
               ? slice_search(user, SLICE(agent_session_mark)) < user.n
               : body_is_given(body_get(body_of_text(user), "session_id"));
}

static struct slice agent_session_in_user_id(struct req *r)
{
    const struct slice user = body_string(body_get(req_body(r), "metadata.user_id"), r->arena);
    const struct body ids = body_of_text(user);
    const size_t at = slice_search(user, SLICE(agent_session_mark)) + sizeof agent_session_mark - 1;
    struct slice id = SLICE("");

    if (body_type(ids) == BODY_OBJECT) {
        id = body_string(body_get(ids, "session_id"), r->arena);
    } else if (at < user.n) {
        id = slice_of(user.p + at, user.n - at);
    }
    return arena_slice(r->arena, agent_id(id));
}

struct slice agent_session(struct req *r)
{
    const struct slice id = r->caller.agent->session;

    return id.n == 0 && agent_is(r, AGENT_CLAUDE_CODE) && r->dialect == DIALECT_ANTHROPIC &&
                   r->body.done && r->body.data.n_bytes > 0
               ? agent_session_in_user_id(r)
               : id;
}

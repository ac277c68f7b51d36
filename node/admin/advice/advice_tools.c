#include "node/admin/advice/advice_tools.h"

#include "base/body/body.h"
#include "node/mcp/tools.h"

#define LOOKS_MAX 10000 /* The Raft loop has more to do than this. */

struct tools_advice {
    const struct fsm *f;
    const struct cmd_resource_op *op;
    struct arena arena;
    void (*warn)(void *arg, struct slice text);
    void *arg;
    size_t n_looks;
};

static void tools_warn(struct tools_advice *a, const char *field, struct slice value,
                       const char *fault)
{
    if (fault != NULL) {
        a->warn(a->arg, slice_str(arena_printf(&a->arena, "%s %.*s: %s: \"%.*s\" %s",
                                               kind_name(a->op->kind), SLICE_FMT(a->op->name),
                                               field, SLICE_FMT(value), fault)));
    }
}

static bool tools_read(struct tools_advice *a, enum kind kind, struct slice name, struct spec *ret)
{
    struct errmsg err;
    struct resource r;

    a->n_looks += LOOKS_MAX / 100;
    return fsm_get(a->f, kind, name, &r) &&
           spec_parse(kind, name, r.spec, &a->arena, ret, &err) == 0;
}

static struct slice tools_unmarked(struct slice pattern)
{
    return mcp_is_exclusion(pattern) ? slice_of(pattern.p + 1, pattern.n - 1) : pattern;
}

static bool tools_is_literal(struct slice pattern)
{
    return slice_find(pattern, '*') == pattern.n && slice_find(pattern, '?') == pattern.n;
}

static const char *tools_syntax_fault(struct slice pattern)
{
    static const char foreign[] = "^$|[]{}(),\\! ";

    for (size_t i = 0; i < sizeof foreign - 1; i++) {
        if (slice_find(pattern, foreign[i]) < pattern.n) {
            return "probably matches nothing: a pattern has only * and ?, and ! at its start";
        }
    }
    if (slice_search(pattern, SLICE(".*")) < pattern.n) {
        return "matches only names with a dot there: it is not a regular expression";
    }
    return pattern.n == 0 ? "matches nothing: it names no tool" : NULL;
}

static void tools_check_positive(struct tools_advice *a, const struct spec_patterns *list)
{
    for (size_t i = 0; i < list->n; i++) {
        if (!mcp_is_exclusion(list->of[i])) {
            return;
        }
    }
    if (list->n > 0) {
        tools_warn(a, "tools", list->of[0],
                   "excludes from nothing, so no tool is available; add \"*\" for all others");
    }
}

/* --- the lists of teams, keys and toolsets --- */

static bool tools_has_server(struct tools_advice *a, struct slice pattern)
{
    bool found = slice_glob(pattern, SLICE(MCP_OWN_SERVER));

    if (tools_is_literal(pattern)) {
        return found || fsm_get(a->f, KIND_MCP_SERVER, pattern, NULL);
    }
    for (struct resource r = {0}; !found && fsm_next(a->f, KIND_MCP_SERVER, &r);) {
        found = slice_glob(pattern, r.name) || ++a->n_looks > LOOKS_MAX;
    }
    return found;
}

/* @team is the list that limits @list, or NULL. */
static const char *tools_grant_fault(struct tools_advice *a, const struct spec_patterns *list,
                                     struct slice pattern, const struct spec_patterns *team)
{
    struct slice server = tools_unmarked(pattern), tool = SLICE("*"), one;
    const char *fault;
    struct spec s;

    (void)mcp_split(server, &server, &tool);
    fault = tools_syntax_fault(server);
    fault = fault != NULL ? fault : tools_syntax_fault(tool);
    if (fault != NULL) {
        return fault;
    }
    if (!tools_has_server(a, server)) {
        return fsm_get(a->f, KIND_TOOLSET, server, NULL)
                   ? "matches nothing: it is a toolset, so list its tools instead"
                   : "matches no MCP server; write SERVER or SERVER__TOOL";
    }
    if (mcp_is_exclusion(pattern) || !tools_is_literal(server)) {
        return NULL;
    }
    one = tools_is_literal(tool) ? tool : SLICE("");
    if (mcp_patterns_access(list, server, one) == MCP_ACCESS_NONE) {
        return "matches nothing, because an exclusion covers it";
    }
    if (team != NULL && mcp_patterns_access(team, server, one) == MCP_ACCESS_NONE) {
        return "matches nothing, because it is not among the tools of the key's team";
    }
    return one.n > 0 && a->n_looks < LOOKS_MAX && tools_read(a, KIND_MCP_SERVER, server, &s) &&
                   !mcp_server_allows(&s.mcp_server, one)
               ? "matches nothing, because it is not among the tools that its server allows"
               : NULL;
}

static void tools_check_grants(struct tools_advice *a, const struct spec_patterns *list,
                               const struct spec_patterns *team)
{
    tools_check_positive(a, list);
    for (size_t i = 0; i < list->n; i++) {
        tools_warn(a, "tools", list->of[i], tools_grant_fault(a, list, list->of[i], team));
    }
}

/* --- servers --- */

static const char *tools_own_fault(struct tools_advice *a, struct slice pattern)
{
    return slice_starts(pattern, mcp_join(a->op->name, SLICE(""), &a->arena))
               ? "probably matches nothing: write the tool's name without the server's"
               : tools_syntax_fault(pattern);
}

static void tools_check_server(struct tools_advice *a, const struct spec_mcp_server *s)
{
    tools_check_positive(a, &s->tools);
    for (size_t i = 0; i < s->tools.n; i++) {
        const struct slice pattern = s->tools.of[i];
        const char *fault = tools_own_fault(a, tools_unmarked(pattern));
        if (fault == NULL && !mcp_is_exclusion(pattern) && tools_is_literal(pattern) &&
            !mcp_server_allows(s, pattern)) {
            fault = "matches nothing, because an exclusion covers it";
        }
        tools_warn(a, "tools", pattern, fault);
    }
    for (size_t i = 0; i < s->n_prices; i++) {
        tools_warn(a, "prices", s->prices[i].tool, tools_own_fault(a, s->prices[i].tool));
    }
    for (size_t i = 0; i < s->n_rules; i++) {
        const struct spec_mcp_rule *rule = &s->rules[i];
        tools_warn(a, "argument_rules", rule->tool, tools_own_fault(a, rule->tool));
        for (size_t k = 0; k < rule->teams.n && ++a->n_looks < LOOKS_MAX; k++) {
            if (!fsm_get(a->f, KIND_TEAM, rule->teams.of[k], NULL)) {
                tools_warn(a, "argument_rules", rule->teams.of[k], "is not a team");
            }
        }
        for (size_t k = 0; k < rule->path_prefix.n; k++) {
            if (slice_find(rule->path_prefix.of[k], '*') < rule->path_prefix.of[k].n) {
                tools_warn(a, "argument_rules", rule->path_prefix.of[k],
                           "probably matches nothing: a prefix has no wildcards");
            }
        }
    }
}

bool advice_tools_matter(const struct cmd_resource_op *op)
{
    return !op->is_delete && (op->kind == KIND_MCP_SERVER || op->kind == KIND_TOOLSET ||
                              ((op->kind == KIND_TEAM || op->kind == KIND_KEY) &&
                               body_type(body_get(body_of_text(op->spec), "tools")) == BODY_ARRAY));
}

static void tools_check(struct tools_advice *a, const struct spec *s)
{
    const struct slice name = a->op->name;
    struct spec team;

    if (s->kind == KIND_MCP_SERVER) {
        tools_check_server(a, &s->mcp_server);
    } else if (s->kind == KIND_KEY) {
        tools_check_grants(a, &s->key.tools,
                           tools_read(a, KIND_TEAM, s->key.team, &team) ? &team.team.tools : NULL);
    } else {
        tools_check_grants(a, s->kind == KIND_TEAM ? &s->team.tools : &s->toolset.tools, NULL);
    }
    if ((s->kind == KIND_MCP_SERVER || s->kind == KIND_TOOLSET) &&
        fsm_get(a->f, KIND_MCP_SERVER, name, NULL) && fsm_get(a->f, KIND_TOOLSET, name, NULL)) {
        tools_warn(a, "name", name,
                   "is that of a server and of a toolset, so only the server has its URL");
    }
}

void advice_tools_check(const struct fsm *f, const struct cmd_resource_op *op,
                        void (*warn)(void *arg, struct slice text), void *arg)
{
    struct tools_advice a = {.f = f, .op = op, .warn = warn, .arg = arg};
    struct spec s;

    arena_init(&a.arena, NULL);
    if (tools_read(&a, op->kind, op->name, &s)) {
        tools_check(&a, &s);
    }
    arena_deinit(&a.arena);
}

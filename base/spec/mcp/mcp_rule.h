/* A rule on one argument of an MCP server's tools. node/mcp/arguments.h enforces it. */
#ifndef BASE_SPEC_MCP_MCP_RULE_H_
#define BASE_SPEC_MCP_MCP_RULE_H_

#include "base/spec/mcp/mcp_grant.h"

#define MCP_RULE_DECIMALS  6
#define MCP_RULE_BOUND_MAX 1000000000000000000ll

struct spec_mcp_rule {
    struct slice tool;     /* A pattern. */
    struct slice argument; /* Names between dots; "*" is every item of a list. */
    struct spec_patterns teams, path_prefix, allow;
    int64_t min, max; /* In millionths; -1 if not given. */
    bool optional;
};

#ifdef SPEC_TABLES
static void mcp_rule_check(struct field_reader *r, const struct field_at *at, yyjson_val *obj,
                           void *to)
{
    const struct spec_mcp_rule *rule = to;
    const struct field_at argument = {at, "argument", 0}, teams = {at, "teams", 0};
    const struct slice name = rule->argument;
    const bool is_range = rule->min >= 0 || rule->max >= 0;

    (void)obj;
    if ((rule->path_prefix.n > 0) + (rule->allow.n > 0) + is_range != 1) {
        field_fail(r, at, "needs exactly one of: path_prefix, allow, or min and max");
    } else if (rule->max >= 0 && rule->min > rule->max) {
        field_fail(r, at, "min is greater than max");
    } else if (slice_starts(name, SLICE(".")) || slice_ends(name, SLICE(".")) ||
               slice_starts(name, SLICE("*")) || slice_search(name, SLICE("..")) < name.n ||
               slice_find(name, '[') < name.n) {
        field_fail(r, &argument, "expected a name such as path, options.limit or files.*.path");
    } else if (rule->teams.given && rule->teams.n == 0) {
        field_fail(r, &teams, "expected at least one team; omit it for a rule that binds everyone");
    } else if (mcp_is_exclusion(rule->tool)) {
        field_fail(r, at, "tool cannot be an exclusion; name the tools that the rule is for");
    }
}

static const struct field mcp_rule_team = {"", FIELD_NAME, .of = KIND_TEAM};
static const struct field mcp_rule_text = {"", FIELD_TEXT, FIELD_FILLED, .max = 1024};

static const struct field mcp_rule_rows[] = {
    {"tool", FIELD_TEXT, FIELD_REQUIRED | FIELD_FILLED, FIELD_AT(spec_mcp_rule, tool),
     MCP_TOOL_NAME_BYTES_MAX,
     .doc = "The tool's name at the server, or a pattern such as write_*."},
    {"argument", FIELD_TEXT, FIELD_REQUIRED | FIELD_FILLED, FIELD_AT(spec_mcp_rule, argument), 256,
     .doc = "The argument's name. A dot selects a member of an object and * every item of a list, "
            "as in files.*.path."},
    {"path_prefix", FIELD_LIST, .read = mcp_read_patterns, FIELD_AT(spec_mcp_rule, path_prefix),
     .item = &mcp_rule_text, .values = "a list of at most 256 directories or URLs",
     .doc = "The value must be one of these paths or lie below one. A path with .. is refused."},
    {"allow", FIELD_LIST, .read = mcp_read_patterns, FIELD_AT(spec_mcp_rule, allow),
     .item = &mcp_rule_text, .values = "a list of at most 256 values or patterns",
     .doc = "The value must be one of these, or match a pattern such as *@example.com."},
    {"min", FIELD_DECIMAL, FIELD_AT(spec_mcp_rule, min), MCP_RULE_BOUND_MAX, -1, MCP_RULE_DECIMALS,
     .doc = "The value must be a number of at least this. With max, the default is 0."},
    {"max", FIELD_DECIMAL, FIELD_AT(spec_mcp_rule, max), MCP_RULE_BOUND_MAX, -1, MCP_RULE_DECIMALS,
     .doc = "The value must be a number of at most this."},
    {"optional", FIELD_BOOL, FIELD_AT(spec_mcp_rule, optional), .otherwise = "false",
     .doc = "Allows calls without the argument, for which the server uses its own default."},
    {"teams", FIELD_LIST, .read = mcp_read_patterns, FIELD_AT(spec_mcp_rule, teams),
     .item = &mcp_rule_team, .values = "a list of at most 256 teams",
     .doc = "The teams whose calls the rule applies to. By default it applies to all calls."},
};
static const struct field_table mcp_rule_table = {.doc = "What one argument of some tools may be.",
                                                  FIELD_ROWS(mcp_rule_rows),
                                                  .check = mcp_rule_check};
static const struct field mcp_rule = {.type = FIELD_OBJECT, .table = &mcp_rule_table};
#endif

#endif /* BASE_SPEC_MCP_MCP_RULE_H_ */

/* The tools of MCP servers that a team or key may use. */
#ifndef BASE_SPEC_MCP_MCP_GRANT_H_
#define BASE_SPEC_MCP_MCP_GRANT_H_

#include "base/limits.h"
#include "base/spec/field.h"

#define MCP_PATTERNS_MAX        256
#define MCP_TOOL_NAME_BYTES_MAX 128

struct spec_patterns {
    struct slice *of;
    size_t n;
    bool given; /* An empty list matches nothing, while an absent one may have a default. */
};

/* A pattern that starts with "!" removes what it matches from what the others grant. */
static inline bool mcp_is_exclusion(struct slice pattern)
{
    return pattern.n > 0 && pattern.p[0] == '!';
}

#define MCP_GRANT_ROW(type, text)                        \
    {"tools",                                            \
     FIELD_LIST,                                         \
     .read = mcp_read_patterns,                          \
     FIELD_AT(type, tools),                              \
     .item = &mcp_grant_pattern,                         \
     .values = "a list of at most 256 servers or tools", \
     .doc = text}

#ifdef SPEC_TABLES
static void mcp_read_patterns(struct field_reader *r, const struct field_at *at,
                              const struct field *f, yyjson_val *v, void *to)
{
    struct spec_patterns *p = (void *)((char *)to + f->at);
    yyjson_val *item;
    size_t i, n;

    if (!yyjson_is_arr(v) || yyjson_arr_size(v) > MCP_PATTERNS_MAX) {
        field_refuse(r, at, f, v);
        return;
    }
    p->given = true;
    p->of = arena_zalloc(r->arena, (yyjson_arr_size(v) + 1) * sizeof *p->of);
    yyjson_arr_foreach(v, i, n, item)
    {
        struct field_at here = {at, NULL, i};
        field_value(r, &here, f->item, item, &p->of[p->n++]);
    }
}

static const struct field mcp_grant_pattern = {
    "", FIELD_TEXT, FIELD_FILLED, .max = 2 * NAME_BYTES_MAX,
    .values = "a server such as \"github\", or tools such as \"github__get_*\""};
#endif

#endif /* BASE_SPEC_MCP_MCP_GRANT_H_ */

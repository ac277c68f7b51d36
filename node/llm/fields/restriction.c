#include "node/llm/fields/restriction.h"

#include "base/check.h"
#include "base/text/split.h"
#include "node/llm/dialect/scan.h"

static const struct restriction restriction_rows[] = {
#define X(member, key, kind, vendors, ...) \
    {SLICE_INIT(member), key, SLICE_INIT(kind), SLICE_INIT(vendors), __VA_ARGS__},
#include "node/llm/fields/restriction.def"
#undef X
};
_Static_assert(ARRAY_LEN(restriction_rows) <= 32, "a set has a bit for each row");

/* The scanner rules out most requests. */
static bool restriction_is_possible(const struct chat_scan *s)
{
    uint64_t lengths = 0;

#define X(member, ...) lengths |= JSONSCAN_LENGTH_BIT(sizeof(member) - 1);
#include "node/llm/fields/restriction.def"
#undef X
    return s->path != NULL || s->facts.mcp_tools ||
           (jsonscan_other_lengths(s->json) & lengths) != 0 || scan_given(s, FIELD_INFERENCE_GEO) ||
           scan_given(s, FIELD_MCP_SERVERS);
}

static bool restriction_is_on(void *off, struct body v)
{
    struct body_iter it;

    if (body_type(v) == BODY_ARRAY) {
        body_iter_init(&it, v);
        return body_next(&it);
    }
    return body_type(v) > BODY_FALSE && !body_is(v, *(const struct slice *)off);
}

static bool restriction_is_in(const struct restriction *r, const struct chat_scan *s,
                              struct body member)
{
    struct slice off = slice_str(r->off != NULL ? r->off : "");

    if (r->is_mcp_tool ||
        (r->api == RESTRICTION_GEMINI && (s == NULL || s->dialect != DIALECT_GEMINI))) {
        return false;
    }
    if (r->scope == RESTRICTION_FALLBACKS) {
        return body_type(body_get(member, r->key)) == BODY_FALSE;
    }
    if (r->key[0] == 0) {
        return restriction_is_on(&off, member);
    }
    return body_is_given(body_find_field(member, r->key, restriction_is_on, &off));
}

/* Every member is visited, because a provider might use either value of a duplicate key. */
uint32_t restriction_find(const struct chat_scan *s, const struct chunkq *request)
{
    struct body_iter it;
    uint32_t set;

    if (s != NULL && !restriction_is_possible(s)) {
        return 0;
    }
    ASSERT(restriction_rows[0].is_mcp_tool);
    set = s != NULL && s->facts.mcp_tools;
    for (body_iter_init(&it, chat_body(s, request)); body_next(&it);) {
        for (size_t i = 0; i < ARRAY_LEN(restriction_rows); i++) {
            const struct restriction *r = &restriction_rows[i];
            if (slice_eq(it.key, r->member) && restriction_is_in(r, s, it.value)) {
                set |= 1u << i;
            }
        }
    }
    return set;
}

const struct restriction *restriction_first(uint32_t set)
{
    ASSERT(set != 0);
    return &restriction_rows[__builtin_ctz(set)];
}

bool restriction_is_known_at(const struct restriction *r, const char *vendor, enum dialect d)
{
    struct slice rest = r->vendors;

    if (r->api == RESTRICTION_MESSAGES && d != DIALECT_ANTHROPIC) {
        return false;
    }
    while (rest.n > 0) {
        if (slice_eq(split_next(&rest, ' '), slice_str(vendor))) {
            return true;
        }
    }
    return false;
}

bool restriction_may_be_proxy(const char *vendor)
{
    static const struct slice gateways[] = {SLICE_INIT("cloudflare"), SLICE_INIT("helicone"),
                                            SLICE_INIT("requesty")};

    return vendor == NULL || slice_is_among(slice_str(vendor), gateways, ARRAY_LEN(gateways));
}

bool restriction_any_is_known_at(const char *vendor, enum dialect d)
{
    for (size_t i = 0; i < ARRAY_LEN(restriction_rows); i++) {
        const struct restriction *r = &restriction_rows[i];
        if (restriction_is_known_at(r, vendor, d) && (!r->is_mcp_tool || d == DIALECT_RESPONSES) &&
            (r->api != RESTRICTION_GEMINI || d == DIALECT_GEMINI)) {
            return true;
        }
    }
    return false;
}

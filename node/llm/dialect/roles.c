/* Rewrites the "developer" role to "system" in place, for vendors that do not support it. */
#include <string.h>

#include "base/http/jsongaps.h"
#include "node/llm/dialect/scan.h"

#define ROLE_DEPTH 2 /* The nesting depth of a message's members in the list. */

/* @at is at the opening quote. Returns the position after the closing quote. */
static size_t roles_string_end(const char *p, size_t at, size_t end)
{
    for (at++; at < end && p[at] != '"'; at++) {
        at += p[at] == '\\';
    }
    return at < end ? at + 1 : end;
}

static size_t roles_skip(const char *p, size_t at, size_t end)
{
    while (at < end && (p[at] == ' ' || p[at] == '\t' || p[at] == '\n' || p[at] == '\r')) {
        at++;
    }
    return at;
}

/* @at is just after a "role" key. Returns the position at which to continue. */
static size_t roles_value(char *p, size_t at, size_t end, bool *changed)
{
    static const char was[] = "\"developer\"", is[] = "\"system\"   ";

    at = roles_skip(p, at, end);
    if (at == end || p[at] != ':') {
        return at;
    }
    at = roles_skip(p, at + 1, end);
    if (end - at >= sizeof was - 1 && memcmp(p + at, was, sizeof was - 1) == 0) {
        memcpy(p + at, is, sizeof is - 1);
        *changed = true;
    }
    return at;
}

bool roles_plain(const struct chat_scan *s, const struct jsongaps *gaps, char *body)
{
    const struct jsonscan_value *v = jsonscan_get(s->json, FIELD_MESSAGES);
    const size_t end = jsongaps_outline_offset(gaps, v->end);
    size_t depth = 0;
    bool changed = false;

    if (v->kind != JSONSCAN_ARRAY) {
        return false;
    }
    for (size_t at = jsongaps_outline_offset(gaps, v->at); at < end;) {
        char c = body[at];
        if (c == '"') {
            size_t after = roles_string_end(body, at, end);
            bool role =
                depth == ROLE_DEPTH && after - at == 6 && memcmp(body + at, "\"role\"", 6) == 0;
            at = role ? roles_value(body, after, end, &changed) : after;
            continue;
        }
        depth += c == '{' || c == '[';
        depth -= c == '}' || c == ']';
        at++;
    }
    return changed;
}

/* Only the exact method and path have the price, after the normalization of base/http/target.c.
 * Servers differ in which other spellings they accept, so a path that resembles a priced one is
 * refused: it must not be free through `paths`. */
#include "node/endpoints/files/native_price.h"

#include <ctype.h>

#include "base/crypto.h"
#include "base/text/split.h"
#include "base/wording/cure.h"
#include "node/pipeline/request/key_cure.h"

/* Returns @path as the most lenient server reads it: decoded, in lower case, and without path
 * parameters, repeated slashes, or slashes, dots and spaces at its end. */
static struct slice price_fold(struct arena *a, struct slice path)
{
    const struct slice plain = percent_decode(a, percent_decode(a, path));
    char *out = arena_alloc(a, plain.n + 1);
    bool is_parameter = false;
    size_t n = 0;

    for (size_t i = 0; i < plain.n && plain.p[i] != 0 && plain.p[i] != '#'; i++) {
        const char c = plain.p[i];
        is_parameter = c == ';' || (is_parameter && c != '/');
        if (!is_parameter && !(c == '/' && n > 0 && out[n - 1] == '/')) {
            out[n++] = (char)tolower((unsigned char)c);
        }
    }
    while (n > 0 && (out[n - 1] == '/' || out[n - 1] == '.' || out[n - 1] == ' ')) {
        n--;
    }
    return slice_of(out, n);
}

const struct spec_priced_call *native_price_like(const struct view_provider *p, struct slice path)
{
    const struct spec_priced_calls *list = &p->spec.priced_calls;
    const struct spec_priced_call *found = NULL;
    struct slice base;
    struct arena a;

    if (list->n == 0) {
        return NULL;
    }
    arena_init(&a, NULL);
    base = price_fold(&a, slice_str(p->url.path));
    path = priced_call_below(base, price_fold(&a, path));
    for (size_t i = 0; i < list->n && found == NULL; i++) {
        if (slice_eq(priced_call_below(base, price_fold(&a, list->of[i].path)), path)) {
            found = &list->of[i];
        }
    }
    arena_deinit(&a);
    return found;
}

/* Some servers read a header's underscores as hyphens. */
static bool price_is_override(struct req *r, struct slice name)
{
    static const char names[] = "x-http-method-override x-http-method x-method-override "
                                "x-original-method x-original-url x-original-uri x-rewrite-url "
                                "x-envoy-original-path -method $httpmethod $httpheaders";
    char *plain = arena_strdup(r->arena, price_fold(r->arena, name));

    for (char *p = plain; *p != 0; p++) {
        *p = *p == '_' || *p == '.' ? '-' : *p;
    }
    return field_is_word(names, slice_str(plain));
}

/* Whether a header or the query asks the server for another method or path. */
static bool price_has_override(struct req *r)
{
    const struct exchange_request *q = exchange_request(r->exchange);
    bool has = false;

    for (size_t i = 0; i < q->headers.n && !has; i++) {
        has = price_is_override(r, q->headers.v[i].name);
    }
    for (struct slice query = q->query; query.n > 0 && !has;) {
        struct slice pair = split_next(&query, '&');
        has = price_is_override(r, split_next(&pair, '='));
    }
    return has;
}

static enum step_result price_check_team(struct req *r, const struct view_provider *p,
                                         const struct spec_priced_call *c)
{
    const struct slice team = r->caller.key->spec.team;

    for (size_t i = 0; i < c->n_teams; i++) {
        if (slice_eq(c->teams[i], team)) {
            return STEP_NEXT;
        }
    }
    (void)req_fail(r, 403, "model_not_allowed",
                   "This key is not in a team that may call %s %.*s at %.*s.",
                   priced_call_method(c), SLICE_FMT(c->path), SLICE_FMT(p->name));
    if (team.n > 0) {
        const char *change = arena_printf(r->arena, "priced_calls.%td.teams+=%s",
                                          c - p->spec.priced_calls.of, cure_quote(r->arena, team));
        r->error.cure = key_cure_by_admin(r, cure_set(r->arena, "provider", p->name, change));
    }
    return STEP_REFUSED;
}

enum step_result native_price_find(struct req *r, const struct view_provider *p, struct slice path,
                                   const struct spec_priced_call **ret)
{
    const struct spec_priced_calls *list = &p->spec.priced_calls;
    const struct spec_priced_call *like = native_price_like(p, path);
    const struct slice base = slice_str(p->url.path);
    bool is_exact = false;

    *ret = NULL;
    if (list->n > 0 && price_has_override(r)) {
        return req_fail(r, 400, "invalid_request",
                        "The provider %.*s has priced calls, so no header or query parameter may "
                        "override the method or path.",
                        SLICE_FMT(p->name));
    }
    for (const struct spec_priced_call *c = like; c != NULL && c < list->of + list->n; c++) {
        if (slice_eq(priced_call_below(base, c->path), priced_call_below(base, path))) {
            is_exact = true;
            if (slice_eq(exchange_request(r->exchange)->method, slice_str(priced_call_method(c)))) {
                *ret = c;
                return price_check_team(r, p, c);
            }
        }
    }
    return like == NULL || is_exact
               ? STEP_NEXT
               : req_fail(r, 400, "invalid_request",
                          "This path is another spelling of a priced call. Use /%.*s%.*s.",
                          SLICE_FMT(p->name), SLICE_FMT(like->path));
}

const char *native_price_cure(struct req *r, const struct view_provider *p, struct slice path)
{
    const struct slice team = r->caller.key->spec.team;
    const char *at = arena_printf(r->arena, "priced_calls.%zu", p->spec.priced_calls.n);

    if (team.n == 0 ||
        !field_is_word("GET POST PUT PATCH DELETE", exchange_request(r->exchange)->method) ||
        p->spec.priced_calls.n == PRICED_CALLS_MAX ||
        priced_call_path_fault(r->arena, p->spec.base_url, path) != NULL) {
        return "";
    }
    return key_cure_of_target(
        r, "If each call has a fixed price, an admin",
        cure_set(r->arena, "provider", p->name,
                 arena_printf(r->arena, "%s.method=%.*s %s.path=%s %s.teams=%s %s.price_usd=PRICE",
                              at, SLICE_FMT(exchange_request(r->exchange)->method), at,
                              cure_quote(r->arena, path), at, cure_quote(r->arena, team), at)));
}

#include "node/auth/token_claims.h"

#include "base/text/split.h"

#define CLAIMS_TIME_S_MAX 1e15 /* Its milliseconds still fit in 64 bits. */

/* A member's own name may contain dots, as a URL or a client's ID does, so the longest name that
 * exists is followed. */
static yyjson_val *claims_find(yyjson_val *object, struct slice path)
{
    for (size_t end = path.n; end > 0 && yyjson_is_obj(object); end--) {
        yyjson_val *member =
            end == path.n || path.p[end] == '.' ? yyjson_obj_getn(object, path.p, end) : NULL;
        if (member != NULL && end == path.n) {
            return member;
        }
        if (yyjson_is_obj(member)) {
            object = member;
            path = slice_of(path.p + end + 1, path.n - end - 1);
            end = path.n + 1;
        }
    }
    return NULL;
}

static void claims_add_groups(yyjson_val *claim, const char *prefix, struct arena *a,
                              struct token_claims_groups *groups)
{
    struct slice *all = arena_alloc(a, (groups->n + yyjson_arr_size(claim) + 1) * sizeof *all);
    const size_t n_before = groups->n;
    yyjson_val *one;
    size_t i, n;

    for (i = 0; i < n_before; i++) {
        all[i] = groups->v[i];
    }
    groups->v = all;
    if (yyjson_is_str(claim)) {
        all[groups->n++] = json_slice(claim);
    }
    yyjson_arr_foreach(claim, i, n, one)
    {
        if (yyjson_is_str(one)) {
            all[groups->n++] = json_slice(one);
        }
    }
    for (i = n_before; i < groups->n; i++) { /* A group may contain a NUL. */
        all[i] = slice_of(arena_join(a, slice_str(prefix), all[i]), strlen(prefix) + all[i].n);
    }
}

struct token_claims_groups token_claims_read_groups(yyjson_val *claims, const char *names,
                                                    const char *prefix, struct arena *a)
{
    /* A claim's name may contain commas. No C string contains the other separator. */
    const char separator = yyjson_obj_get(claims, names) != NULL ? '\0' : ',';
    struct token_claims_groups groups = {NULL, 0};

    for (struct slice rest = slice_str(names); rest.n > 0;) {
        claims_add_groups(claims_find(claims, slice_trim(split_next(&rest, separator))), prefix, a,
                          &groups);
    }
    return groups;
}

bool token_claims_have_overage(yyjson_val *claims)
{
    return yyjson_obj_get(yyjson_obj_get(claims, "_claim_names"), "groups") != NULL ||
           yyjson_obj_get(claims, "hasgroups") != NULL;
}

bool token_claims_read_time(yyjson_val *claims, const char *name, int64_t *ret_s)
{
    yyjson_val *v = yyjson_obj_get(claims, name);
    const double s = yyjson_get_num(v);

    *ret_s = (int64_t)(s < 0 ? 0 : s < CLAIMS_TIME_S_MAX ? s : CLAIMS_TIME_S_MAX);
    return v == NULL || yyjson_is_num(v);
}

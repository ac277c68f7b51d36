/* Writes the report as JSON, with the words of its advice. */
#include <inttypes.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/jsonw.h"
#include "node/telemetry/model/output.h"
#include "node/telemetry/parts/savings.h"

#define SAVINGS_NAMED_MAX    100 /* In a list of parts. Cheaper ones get the name PART_OTHER. */
#define SAVINGS_ADVICE_MAX   20
#define SAVINGS_REQUESTS_MIN 3 /* Fewer do not show that a server is not needed. */

static const struct {
    const char *name, *label;
} savings_kinds[] = {
#define X(id, name, label) {name, label},
    PART_KINDS(X)
#undef X
};

static void savings_write_usd(struct jsonw *w, const char *key, i128 pusd)
{
    char text[AMOUNT_TEXT_BYTES];

    jsonw_kstr(w, key, amount_text(pusd, OPERAND_DECIMALS, text));
}

static int savings_descending(i128 a, i128 b)
{
    return (a < b) - (a > b);
}

static size_t savings_list(const struct savings_group *g, struct savings_sum *ret)
{
    for (const struct savings_sum *sum = g->sums; sum != NULL; sum = sum->next) {
        *ret++ = *sum;
    }
    return g->n_sums;
}

/* --- parts and groups --- */

static int savings_by_cost(const void *a, const void *b)
{
    const struct savings_sum *x = a, *y = b;
    int by = savings_descending(x->pusd, y->pusd);

    by = by != 0 ? by : savings_descending(x->tokens, y->tokens);
    by = by != 0 ? by : (int)x->kind - (int)y->kind;
    return by != 0 ? by : slice_cmp(x->name, y->name);
}

/* Sorts @v, merges the names beyond the limit, and returns how many sums are left. */
static size_t savings_rank(struct savings_sum *v, size_t n)
{
    struct savings_sum *others[PART_KIND_N_] = {NULL};
    size_t kept = 0, n_named = 0;

    qsort(v, n, sizeof *v, savings_by_cost);
    for (size_t i = 0; i < n; i++) {
        const struct savings_sum sum = v[i];

        if (sum.name.n == 0 ||
            (!slice_eq(sum.name, SLICE(PART_OTHER)) && ++n_named <= SAVINGS_NAMED_MAX)) {
            v[kept++] = sum;
            continue;
        }
        if (others[sum.kind] == NULL) {
            v[kept] = (struct savings_sum){.kind = sum.kind, .name = SLICE(PART_OTHER)};
            others[sum.kind] = &v[kept++];
        }
        others[sum.kind]->tokens += sum.tokens;
        others[sum.kind]->pusd += sum.pusd;
    }
    qsort(v, kept, sizeof *v, savings_by_cost);
    return kept;
}

static void savings_write_parts(const struct savings_group *g, struct jsonw *w)
{
    struct savings_sum *v;
    struct arena a;
    i128 all = 0;

    arena_init(&a, NULL);
    v = arena_alloc(&a, (g->n_sums + 1) * sizeof *v);
    jsonw_ku64(w, "requests", g->requests);
    savings_write_usd(w, "cost_usd", g->pusd);
    jsonw_ku64(w, "unpriced_requests", g->unpriced);
    jsonw_karr(w, "parts");
    for (size_t n = savings_rank(v, savings_list(g, v)); n > 0; n--, v++) {
        const bool is_own = v->kind == PART_DEFINITIONS && v->name.n == 0;
        const struct slice name = is_own ? SLICE("own tools") : v->name;

        jsonw_obj(w);
        jsonw_kstr(w, "part",
                   arena_printf(&a, "%s%s%.*s", savings_kinds[v->kind].label,
                                name.n > 0 ? ": " : "", SLICE_FMT(name)));
        jsonw_kstr(w, "kind", savings_kinds[v->kind].name);
        jsonw_kslice(w, "name", v->name);
        jsonw_ku64(w, "tokens", v->tokens);
        savings_write_usd(w, "cost_usd", v->pusd);
        if (v->kind == PART_DEFINITIONS && v->n > 0) {
            jsonw_ku64(w, "sessions", v->n);
            jsonw_ku64(w, "unused_sessions", v->n_wasteful);
        }
        jsonw_obj_end(w);
        all += v->pusd;
    }
    jsonw_arr_end(w);
    arena_deinit(&a);
    ASSERT(all == g->pusd);
}

static int savings_by_group(const void *a, const void *b)
{
    const struct savings_group *x = a, *y = b;
    int by = savings_descending(x->pusd, y->pusd);

    for (size_t i = 0; i < SAVINGS_GROUP_MAX && by == 0; i++) {
        by = slice_cmp(x->keys[i], y->keys[i]);
    }
    return by;
}

static void savings_write_groups(struct savings *s, struct jsonw *w)
{
    struct savings_group *v = arena_alloc(&s->arena, (s->groups.n_live + 1) * sizeof *v);
    const struct strmap_entry *e;
    size_t n = 0;

    for (size_t at = 0; (e = strmap_next(&s->groups, &at)) != NULL;) {
        v[n++] = *(struct savings_group *)e->value;
    }
    qsort(v, n, sizeof *v, savings_by_group);
    jsonw_karr(w, "groups");
    for (size_t i = 0; i < n && i < s->limit; i++) {
        jsonw_obj(w);
        for (size_t k = 0; k < s->n_group; k++) {
            jsonw_key_slice(w, s->group[k].name);
            jsonw_slice(w, v[i].keys[k]);
        }
        savings_write_parts(&v[i], w);
        jsonw_obj_end(w);
    }
    jsonw_arr_end(w);
    jsonw_ku64(w, "total", n);
}

/* --- advice --- */

static void savings_judge_sessions(struct savings *s)
{
    const struct strmap_entry *e;

    for (size_t at = 0; (e = strmap_next(&s->uses, &at)) != NULL;) {
        const struct savings_use *u = e->value;
        struct savings_sum *sum = u->sum;

        sum->n += u->is_wasteful || u->calls == PART_CALLS_SOME;
        if (u->is_wasteful) {
            sum->n_wasteful++;
            sum->wasteful_requests += u->requests;
            sum->saving_pusd += u->pusd;
            sum->worst = sum->worst == NULL || u->pusd > sum->worst->pusd ? u : sum->worst;
        }
    }
}

static int savings_by_saving(const void *a, const void *b)
{
    const struct savings_sum *x = a, *y = b;
    const int by = savings_descending(x->saving_pusd, y->saving_pusd);

    return by != 0 ? by : savings_by_cost(a, b);
}

static void savings_write_words(const struct savings_sum *v, struct arena *a, struct jsonw *w)
{
    const char *name = arena_strdup(a, v->name), *plural = v->n_wasteful == 1 ? "" : "s";
    const char *kind, *finding, *fix;

    if (v->kind == PART_DEFINITIONS) {
        kind = "unused_definitions";
        finding = arena_printf(a, "%s was never called in %" PRIu64 " of %" PRIu64 " session%s.",
                               name, v->n_wasteful, v->n, v->n == 1 ? "" : "s");
        fix = "Enable this MCP server only where it is needed.";
    } else if (v->kind == PART_RESULTS) {
        kind = "large_results";
        finding = arena_printf(
            a, "Large results of %s were resent for %d or more turns in %" PRIu64 " session%s.",
            name, SAVINGS_AGE_MIN, v->n_wasteful, plural);
        fix = arena_printf(a,
                           "Filter or limit this tool's output to %d tokens. Reading all of it in "
                           "pages saves nothing.",
                           PART_LARGE_TOKENS);
    } else {
        kind = "cache_miss";
        fix = name;
        name = v->cause;
        finding = arena_printf(a, "%" PRIu64 " request%s missed the prompt cache (%s).",
                               v->n_wasteful, plural, name);
    }
    jsonw_kstr(w, "kind", kind);
    jsonw_kstr(w, "name", name);
    jsonw_kstr(w, "finding", finding);
    jsonw_kstr(w, "fix", fix);
}

static void savings_write_advice(struct savings *s, struct jsonw *w)
{
    const size_t n = s->total.n_sums + s->misses.n_sums;
    struct savings_sum *v = arena_alloc(&s->arena, (n + 1) * sizeof *v);

    (void)savings_list(&s->misses, v + savings_list(&s->total, v));
    qsort(v, n, sizeof *v, savings_by_saving);
    jsonw_karr(w, "advice");
    for (size_t i = 0, shown = 0; i < n && shown < SAVINGS_ADVICE_MAX && v[i].saving_pusd > 0;
         i++) {
        if (v[i].kind == PART_DEFINITIONS && v[i].wasteful_requests < SAVINGS_REQUESTS_MIN) {
            continue;
        }
        shown++;
        jsonw_obj(w);
        savings_write_words(&v[i], &s->arena, w);
        savings_write_usd(w, "saving_usd", v[i].saving_pusd);
        if (v[i].worst != NULL) {
            jsonw_kobj(w, "largest");
            jsonw_kslice(w, "team", v[i].worst->team);
            jsonw_kslice(w, "key", v[i].worst->key);
            jsonw_kslice(w, "session", v[i].worst->session);
            jsonw_obj_end(w);
        }
        jsonw_obj_end(w);
    }
    jsonw_arr_end(w);
}

/* --- turns --- */

static int savings_by_time(const void *a, const void *b)
{
    const struct savings_turn *x = a, *y = b;

    return row_order(y->at_us, y->id, x->at_us, x->id);
}

static void savings_write_turns(struct savings *s, struct jsonw *w)
{
    struct savings_turn *v = (void *)s->turns.p;
    const size_t n = s->turns.n / sizeof *v;

    if (n > 0) {
        qsort(v, n, sizeof *v, savings_by_time);
    }
    jsonw_karr(w, "turns");
    for (size_t i = 0; i < n && i < SAVINGS_TURNS_MAX; i++) {
        jsonw_obj(w);
        jsonw_ku64(w, "turn", i + 1);
        jsonw_kslice(w, "id", v[i].id);
        row_json_time(w, "at", v[i].at_us);
        jsonw_ku64(w, "at_us", v[i].at_us);
        jsonw_kslice(w, "subagent", v[i].subagent);
        jsonw_kslice(w, "model", v[i].model);
        savings_write_usd(w, "cost_usd", v[i].pusd);
        jsonw_kbool(w, "unpriced", v[i].is_unpriced);
        jsonw_ku64(w, "input_tokens", v[i].input_tokens);
        jsonw_ku64(w, "cached_tokens", v[i].cached_tokens);
        jsonw_ku64(w, "output_tokens", v[i].output_tokens);
        jsonw_kobj(w, "tokens");
        for (size_t k = 0; k < ARRAY_LEN(v->tokens); k++) {
            jsonw_ku64(w, savings_kinds[k].name, v[i].tokens[k]);
        }
        jsonw_obj_end(w);
        jsonw_obj_end(w);
    }
    jsonw_arr_end(w);
    jsonw_ku64(w, "total_turns", n);
}

void savings_write(struct savings *s, const struct result *of, struct buf *out)
{
    struct result caveats = *of;
    char first[CIVIL_TEXT_BYTES];
    struct jsonw w;

    savings_judge_sessions(s);
    jsonw_init_obj(&w, out);
    jsonw_kbool(&w, "estimated", true);
    if (s->first_us > 0) { /* The log may begin later than the period. */
        civil_text((int64_t)(s->first_us / 1000), first);
        jsonw_kstr(&w, "first_request_at", first);
    }
    savings_write_parts(&s->total, &w);
    if (s->n_group > 0) {
        savings_write_groups(s, &w);
    }
    savings_write_advice(s, &w);
    if (s->has_turns) {
        savings_write_turns(s, &w);
    }
    if (s->is_full) {
        caveats.warning = "The report does not fit in memory. Narrow the period or the grouping.";
    }
    output_caveats(&caveats, &w);
    jsonw_obj_end(&w);
}

#include "node/telemetry/parts/savings.h"

#include <stdio.h>

#include "base/body/body.h"
#include "base/capacity/memory_budget.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/text/split.h"
#include "base/wording/cache_fix.h"
#include "node/telemetry/formats/url_params.h"

#define SAVINGS_BYTES_MAX   memory_scaled(128u << 20)
#define SAVINGS_ENTRY_BYTES 112 /* About what a map takes for an entry. */
#define SAVINGS_KEY_BYTES   1024
#define SAVINGS_GROUPS      50
#define SAVINGS_FIELDS      "team user key agent subagent session model provider day"

void savings_init(struct savings *s, enum part_prices prices)
{
    *s = (struct savings){.limit = SAVINGS_GROUPS, .prices = prices};
    strmap_init(&s->groups);
    strmap_init(&s->sums);
    strmap_init(&s->uses);
    buf_init(&s->turns, SIZE_MAX / 2);
    buf_init(&s->key, SIZE_MAX / 2);
    arena_init(&s->arena, NULL);
}

void savings_deinit(struct savings *s)
{
    strmap_deinit(&s->groups);
    strmap_deinit(&s->sums);
    strmap_deinit(&s->uses);
    buf_deinit(&s->turns);
    buf_deinit(&s->key);
    arena_deinit(&s->arena);
}

/* Every reader of requests may see these fields. The operand for `day` has no field. */
int savings_group_by(struct savings *s, struct slice names, struct errmsg *err)
{
    for (struct slice name; split_next_trimmed(&names, ',', &name);) {
        struct operand o = {.name = name};
        bool ok = s->n_group < SAVINGS_GROUP_MAX &&
                  (url_params_is_listed(SLICE(SAVINGS_FIELDS), name) ||
                   slice_starts(name, SLICE("tag."))) &&
                  (slice_eq(name, SLICE("day")) || operand_find(name, FROM_REQUESTS, &o, err) == 0);

        for (size_t i = 0; i < s->n_group; i++) {
            ok = ok && !slice_eq(s->group[i].name, name);
        }
        if (!ok) {
            errmsg_set(err, "Parts can be grouped by up to %d of these, each once: %s tag.NAME.",
                       SAVINGS_GROUP_MAX, SAVINGS_FIELDS);
            return Q_EINVAL;
        }
        s->group[s->n_group++] = o;
    }
    return 0;
}

static struct slice savings_keep(struct savings *s, struct slice text)
{
    return text.n > 0 ? arena_slice(&s->arena, text) : SLICE("");
}

/* --- groups --- */

static void savings_add_key(struct savings *s, const struct operand *o, const struct entity *e)
{
    char at[CIVIL_TEXT_BYTES];
    struct operand_values values;
    struct slice text;

    if (o->field == NULL) {
        const int64_t at_s = (int64_t)(e->item.row.at_us / 1000000);

        civil_text(1000 * (at_s + tz_offset_s(&s->zone, at_s)), at);
        row_add_text(&s->key, slice_of(at, strcspn(at, "T")));
        return;
    }
    operand_values(o, e, &values);
    text = values.n > 0 ? values.v->text : SLICE("");
    text.n = text.n < SAVINGS_KEY_BYTES ? text.n : SAVINGS_KEY_BYTES;
    row_add_text(&s->key, text);
    operand_values_end(&values);
}

static struct savings_group *savings_group_of(struct savings *s, const struct row *r)
{
    const struct entity e = {.item.row = *r};
    struct savings_group *g;

    buf_clear(&s->key);
    for (size_t i = 0; i < s->n_group; i++) {
        savings_add_key(s, &s->group[i], &e);
    }
    g = strmap_get(&s->groups, buf_slice(&s->key));
    if (g == NULL) {
        struct slice key = savings_keep(s, buf_slice(&s->key));
        g = arena_zalloc(&s->arena, sizeof *g);
        (void)strmap_put(&s->groups, key, g);
        for (size_t i = 0; i < s->n_group; i++) {
            (void)row_text(&key, &g->keys[i]);
        }
    }
    return g;
}

static struct savings_sum *savings_sum_of(struct savings *s, struct savings_group *g,
                                          enum part_kind kind, struct slice name)
{
    struct savings_sum *sum;

    buf_clear(&s->key);
    buf_add_u64le(&s->key, (uintptr_t)g);
    buf_add_u8(&s->key, (uint8_t)kind);
    buf_add_slice(&s->key, name);
    sum = strmap_get(&s->sums, buf_slice(&s->key));
    if (sum == NULL) {
        sum = arena_alloc(&s->arena, sizeof *sum);
        *sum = (struct savings_sum){.next = g->sums, .kind = kind, .name = savings_keep(s, name)};
        g->sums = sum;
        g->n_sums++;
        (void)strmap_put(&s->sums, buf_slice(&s->key), sum);
    }
    return sum;
}

/* --- sessions --- */

/* A session's last response is in no history, but the row of an agent names its calls. */
static enum part_calls savings_calls(const struct row *r, const struct part *p)
{
    char space[4 * PART_NAME_BYTES];
    struct body_iter it;

    for (body_iter_init(&it, body_of_text(r->tools)); body_next(&it);) {
        if (slice_eq(part_server_of(body_string_in(it.value, space, sizeof space)), p->name)) {
            return PART_CALLS_SOME;
        }
    }
    return p->calls == PART_CALLS_UNSEEN && r->agent.n > 0 && r->tools.n == 0 ? PART_CALLS_NONE
                                                                              : p->calls;
}

static void savings_add_use(struct savings *s, const struct row *r, uint64_t session,
                            const struct part *p, struct savings_sum *sum)
{
    const uint64_t words[] = {session, (uintptr_t)sum};
    const struct slice key = slice_of((const char *)words, sizeof words);
    struct savings_use *u = strmap_get(&s->uses, key);

    if (u == NULL) {
        u = arena_alloc(&s->arena, sizeof *u);
        *u = (struct savings_use){.sum = sum,
                                  .team = savings_keep(s, r->team),
                                  .key = savings_keep(s, r->key),
                                  .session = savings_keep(s, r->session)};
        (void)strmap_put(&s->uses, key, u);
    }
    u->requests++;
    if (p->kind == PART_DEFINITIONS) {
        u->pusd += p->pusd[s->prices];
        u->calls = (enum part_calls)i128_max(u->calls, savings_calls(r, p));
        u->is_wasteful = u->calls == PART_CALLS_NONE;
    } else {
        u->pusd += p->excess_pusd[s->prices];
        u->is_wasteful = u->is_wasteful || p->age >= SAVINGS_AGE_MIN;
    }
}

/* --- cache misses --- */

static void savings_add_fix(struct savings *s, const char *cause, const char *fix, i128 saving)
{
    struct savings_sum *sum = savings_sum_of(s, &s->misses, PART_UNDIVIDED, slice_str(fix));

    sum->cause = cause;
    sum->n_wasteful += saving > 0;
    sum->saving_pusd += saving;
}

/* Only these losses are savings, because their fixes cost nothing. They need a change to the
 * client's code, which the user of a coding agent cannot make. */
static void savings_add_miss(struct savings *s, const struct row *r)
{
    static const struct {
        const char *cause, *detail;
    } fixes[] = {{"system_changed", ""},
                 {"tools_changed", "reordered"},
                 {"never_read", "marked by the client"}};

    for (size_t i = 0; i < ARRAY_LEN(fixes) && row_has_miss(r) && r->agent.n == 0; i++) {
        if (slice_eq(r->ROW_MISS_CAUSE, slice_str(fixes[i].cause)) &&
            slice_starts(r->ROW_MISS_DETAIL, slice_str(fixes[i].detail))) {
            savings_add_fix(s, fixes[i].cause, cache_fix(fixes[i].cause),
                            s->prices == PART_COST ? row_cache_loss(r) : r->ROW_MISS_PUSD);
        }
    }
}

/* A setting's saving is summed over all requests that it would reach, also those without a miss. */
static void savings_add_setting(struct savings *s, const struct row *r)
{
    const uint64_t added = r->setting_pusd - (s->prices == PART_COST ? r->setting_markup_pusd : 0);
    const bool adds_marks = r->cache_setting == ROW_SETTING_MARKS;
    const bool is_clients = r->cache_setting == ROW_SETTING_CLIENT_HOUR;
    char fix[SAVINGS_KEY_BYTES];

    if (adds_marks || r->cache_setting == ROW_SETTING_ROUTE_HOUR) {
        (void)snprintf(fix, sizeof fix, "Set prompt_cache.%s on a route for %.*s.",
                       adds_marks ? "marks: always" : "ttl: 1h", SLICE_FMT(r->model_asked));
    } else if (is_clients && slice_eq(r->agent, SLICE("claude-code"))) {
        (void)snprintf(fix, sizeof fix, "Start Claude Code with ENABLE_PROMPT_CACHING_1H=1.");
    } else if (is_clients && r->agent.n == 0) {
        (void)snprintf(fix, sizeof fix,
                       "Add ttl: 1h to the cache marks in the client with the key %.*s.",
                       SLICE_FMT(r->key));
    } else {
        return;
    }
    savings_add_fix(s, adds_marks ? "not_marked" : "expired", fix, -(i128)(int64_t)added);
}

/* --- rows --- */

static uint64_t savings_amount(const struct savings *s, const struct row *r)
{
    return s->prices == PART_COST ? row_cost(r) : row_charged(r);
}

static bool savings_is_unpriced(const struct savings *s, const struct row *r)
{
    return s->prices == PART_COST ? (r->flags & ROW_UNPRICED) != 0 : row_is_uncharged(r);
}

static void savings_add_to(struct savings *s, struct savings_group *g, const struct row *r,
                           const struct parts *parts)
{
    /* Without a session, any request of the caller may be the one that shows a call. */
    const uint64_t session =
        slice_hash(r->team, r->session.n > 0 ? slice_hash(r->session, 0)
                                             : slice_hash(r->key, slice_hash(r->user, 1)));

    g->requests += !operand_is_late_cost(r);
    g->unpriced += savings_is_unpriced(s, r);
    g->pusd += savings_amount(s, r);
    for (const struct part *p = parts->v; p < parts->v + parts->n; p++) {
        struct savings_sum *sum = savings_sum_of(s, g, p->kind, p->name);
        /* An agent whose own tools return less only calls them more often. */
        const bool can_shrink =
            p->excess_pusd[s->prices] > 0 && (r->agent.n == 0 || part_server_of(p->name).n > 0);

        sum->tokens += p->tokens;
        sum->pusd += p->pusd[s->prices];
        if (g == &s->total && p->name.n > 0 && !slice_eq(p->name, SLICE(PART_OTHER)) &&
            (p->kind == PART_DEFINITIONS || can_shrink)) {
            savings_add_use(s, r, session, p, sum);
        }
    }
}

static void savings_add_turn(struct savings *s, const struct row *r, const struct parts *parts)
{
    struct savings_turn t = {.id = savings_keep(s, r->id),
                             .subagent = savings_keep(s, r->subagent),
                             .model = savings_keep(s, r->model),
                             .is_unpriced = savings_is_unpriced(s, r),
                             .at_us = r->at_us,
                             .pusd = savings_amount(s, r),
                             .input_tokens = r->input_tokens,
                             .cached_tokens = r->cached_tokens,
                             .output_tokens = r->output_tokens,
                             .tokens[PART_UNDIVIDED] = r->input_tokens};

    for (const struct part *p = parts->v; p < parts->v + parts->n; p++) {
        if (p->kind < PART_REASONING && p->tokens <= t.tokens[PART_UNDIVIDED]) {
            t.tokens[PART_UNDIVIDED] -= p->tokens;
            t.tokens[p->kind] += p->tokens;
        }
    }
    buf_add(&s->turns, &t, sizeof t);
}

void savings_add(struct savings *s, const struct row *request)
{
    const size_t entries = s->groups.n_live + s->sums.n_live + s->uses.n_live;
    struct parts parts;

    if (s->arena.used_bytes + s->turns.alloc + entries * SAVINGS_ENTRY_BYTES > SAVINGS_BYTES_MAX) {
        s->is_full = true;
        return;
    }
    savings_add_miss(s, request);
    savings_add_setting(s, request);
    if (request->kind == ROW_EVENT) {
        return;
    }
    if (s->first_us == 0 || request->at_us < s->first_us) {
        s->first_us = request->at_us;
    }
    parts_read(request, s->prices, &parts);
    savings_add_to(s, &s->total, request, &parts);
    if (s->n_group > 0) {
        savings_add_to(s, savings_group_of(s, request), request, &parts);
    }
    if (s->has_turns && request->input_tokens > 0) {
        savings_add_turn(s, request, &parts);
    }
}

/* A provider's shares: who is guaranteed which part of its limits, and who is served first. */
#ifndef BASE_SPEC_SHARE_H_
#define BASE_SPEC_SHARE_H_

#include "base/levels.h"
#include "base/spec/match.h"
#include "base/spec/rates.h"

#define SHARES_MAX           16
#define SHARE_PRIORITY_FIRST 1
#define SHARE_PRIORITY_USUAL 5
#define SHARE_PRIORITY_LAST  9
/* With the number appended, this names the requests that have lowered their priority. */
#define SHARE_LOWERED "priority="

struct spec_share {
    struct slice name;
    struct spec_match match; /* Only team, key and tags. If it is empty, every request matches. */
    int64_t guaranteed;      /* In percent of each limit. */
    int64_t unlent;          /* In percent of the guarantee. */
    int64_t priority;
    uint64_t queue_ms; /* It waits so long even if another target is left. */
};

/* Unless there are none, the last one matches every request, so there may be SHARES_MAX + 1. */
struct spec_shares {
    struct spec_share *of;
    size_t n;
};

/* Whether a limit describes a provider's capacity, and so is divided by that provider's shares. */
static inline bool spec_shares_cover(const struct spec_match *m, struct slice each)
{
    return m->provider.n > 0 &&
           m->org.n + m->team.n + m->key.n + m->user.n + m->session.n + m->n_tags + each.n == 0;
}

/* Whether any request may queue at a provider with these shares and the queue @queue_ms. */
static inline bool spec_shares_queue(const struct spec_shares *all, uint64_t queue_ms)
{
    for (size_t i = 0; i < all->n && queue_ms == 0; i++) {
        queue_ms = all->of[i].queue_ms;
    }
    return queue_ms > 0;
}

#ifdef SPEC_TABLES
static bool share_matches_all(const struct spec_share *s)
{
    return s->match.team.n + s->match.key.n + s->match.n_tags == 0;
}

/* The default name repeats the conditions, as in "team=checkout,tag.class=batch". */
static struct slice share_default_name(struct arena *a, const struct spec_match *m)
{
    const char *name = "";

    if (m->team.n > 0) {
        name = arena_printf(a, ",team=%.*s", SLICE_FMT(m->team));
    }
    if (m->key.n > 0) {
        name = arena_printf(a, "%s,key=%.*s", name, SLICE_FMT(m->key));
    }
    for (size_t i = 0; i < m->n_tags; i++) {
        name = arena_printf(a, "%s,tag.%.*s=%.*s", name, SLICE_FMT(m->tags[i].key),
                            SLICE_FMT(m->tags[i].value));
    }
    return slice_str(name[0] != 0 ? name + 1 : "other");
}

static void share_check(struct field_reader *r, const struct field_at *at, yyjson_val *obj,
                        void *to)
{
    struct spec_share *s = to;
    const struct field_at name = {at, "name", 0}, match = {at, "match", 0};
    const struct field_at unlent = {at, "unlent", 0};

    if (s->name.n == 0) {
        s->name = share_default_name(r->arena, &s->match);
    }
    if (s->name.n > NAME_BYTES_MAX) {
        field_fail(r, &name, "is required, because the conditions are too long to serve as one");
    } else if (slice_starts(s->name, SLICE(SHARE_LOWERED))) {
        field_fail(r, &name, "must not begin with " SHARE_LOWERED);
    } else if (s->guaranteed == 0 && yyjson_obj_get(obj, "unlent") != NULL) {
        field_fail(r, &unlent, "only for a share with a guarantee");
    }
    for (size_t i = 0; i < s->match.n_tags; i++) {
        if (slice_eq(s->match.tags[i].value, SLICE("*"))) {
            field_fail(r, &match, "tag.%.*s: \"*\" is not a wildcard here; name one value",
                       SLICE_FMT(s->match.tags[i].key));
        }
    }
}

/* Whether @first matches every request that @later matches. */
static bool share_hides(const struct spec_match *first, const struct spec_match *later)
{
    size_t same = 0;

    for (size_t i = 0; i < first->n_tags; i++) {
        for (size_t k = 0; k < later->n_tags; k++) {
            same += slice_eq(first->tags[i].key, later->tags[k].key) &&
                    slice_eq(first->tags[i].value, later->tags[k].value);
        }
    }
    return same >= first->n_tags && (first->team.n == 0 || slice_eq(first->team, later->team)) &&
           (first->key.n == 0 || slice_eq(first->key, later->key));
}

static void shares_check(struct field_reader *r, const struct field_at *at,
                         const struct spec_shares *all)
{
    int64_t sum = 0;

    for (size_t i = 0; i < all->n; i++) {
        sum += all->of[i].guaranteed;
        for (size_t k = 0; k < i; k++) {
            if (share_hides(&all->of[k].match, &all->of[i].match)) {
                field_fail(r, at,
                           "the share %.*s would get no requests, because %.*s comes before it "
                           "and matches them all; put the narrower share first",
                           SLICE_FMT(all->of[i].name), SLICE_FMT(all->of[k].name));
            } else if (slice_eq(all->of[k].name, all->of[i].name)) {
                field_fail(r, at, "two shares are named %.*s", SLICE_FMT(all->of[i].name));
            }
        }
    }
    if (sum > 100) {
        field_fail(r, at, "the guarantees add up to %d %%; expected at most 100 %%", (int)sum);
    }
}

static void shares_read(struct field_reader *r, const struct field_at *at, const struct field *f,
                        yyjson_val *v, void *to)
{
    struct spec_shares *all = (struct spec_shares *)(void *)((char *)to + f->at);
    yyjson_val *item;
    size_t i, n;

    if (!yyjson_is_arr(v) || yyjson_arr_size(v) > SHARES_MAX) {
        field_refuse(r, at, f, v);
        return;
    }
    all->of = arena_zalloc(r->arena, (yyjson_arr_size(v) + 1) * sizeof *all->of);
    yyjson_arr_foreach(v, i, n, item)
    {
        const struct field_at here = {at, NULL, i};
        field_read(r, &here, f->item->table, item, &all->of[all->n++]);
    }
    if (r->rv != 0 || all->n == 0) {
        return;
    }
    shares_check(r, at, all);
    if (!share_matches_all(&all->of[all->n - 1])) {
        all->of[all->n++] =
            (struct spec_share){.name = SLICE("other"), .priority = SHARE_PRIORITY_USUAL};
        shares_check(r, at, all);
    }
}

static const struct field share_match_rows[] = {
    {"team", FIELD_NAME, FIELD_AT(spec_match, team), .of = KIND_TEAM,
     .doc = "Matches the key's team."},
    {"key", FIELD_NAME, FIELD_AT(spec_match, key), .of = KIND_KEY,
     .doc = "Matches the key, its child keys and the JWTs that map to it."},
    {"tag.<k>", FIELD_TAGS, .read = match_read_tags, .values = "a text",
     .doc = "Matches a tag that is pinned to the key. Tags from headers and webhook checks do not "
            "count. Team admins can pin tags, so add `team` if not all of them are trusted."},
};
static const struct field_table share_match_table = {
    .doc = "Selects the keys of a share. All conditions must match.", FIELD_ROWS(share_match_rows)};

static const struct field share_rows[] = {
    {"name", FIELD_TEXT, FIELD_FILLED, FIELD_AT(spec_share, name), NAME_BYTES_MAX,
     .doc = "The share's name in `limit status`, metrics and errors. By default it repeats the "
            "conditions, as in team=checkout."},
    {"match", FIELD_OBJECT, FIELD_AT(spec_share, match), .table = &share_match_table,
     .doc = "Selects the keys of this share. Without it, the share takes all other requests."},
    {"guaranteed", FIELD_COUNT, FIELD_AT(spec_share, guaranteed), 100, .unit = "percent",
     .otherwise = "0",
     .doc = "The percentage of each limit that this share gets before any other, rounded to whole "
            "requests or tokens. All guarantees together may be at most 100."},
    {"unlent", FIELD_COUNT, FIELD_AT(spec_share, unlent), 100, .unit = "percent", .otherwise = "25",
     .doc = "The percentage of the guarantee that is kept free for this share's next requests. The "
            "rest is lent while it is idle; that of a rate is lent gradually, over one window."},
    {"priority", FIELD_COUNT, FIELD_FILLED, FIELD_AT(spec_share, priority), SHARE_PRIORITY_LAST,
     .otherwise = "5",
     .doc = "The order in which shares get capacity beyond their guarantees: 1 is first and 9 is "
            "last. Shares of equal priority get equal amounts."},
    {"queue", FIELD_DURATION, FIELD_FILLED, FIELD_AT(spec_share, queue_ms), QUEUE_MS_MAX,
     .doc = "How long a request of this share queues before it goes to the route's next target. "
            "At the last target, the provider's `queue` applies if it is longer."},
};
static const struct field_table share_table = {
    .doc = "A guaranteed part of a provider's limits, and a priority.",
    FIELD_ROWS(share_rows),
    .check = share_check};
static const struct field share_item = {.type = FIELD_OBJECT, .table = &share_table};

#define SHARES_ROW(type)                                                                   \
    {"shares",                                                                             \
     FIELD_LIST,                                                                           \
     FIELD_AT(type, shares),                                                               \
     .read = shares_read,                                                                  \
     .item = &share_item,                                                                  \
     .values = "a list of at most 16 shares",                                              \
     .doc = "Divides this provider's limits by team, key or tag: its own rates, which "    \
            "cover all its api_keys together, learned limits, and limits that match only " \
            "this provider or a model at it. The first matching share applies; requests "  \
            "that match none belong to `other`, with priority 5 and no guarantee."}
#endif

#endif /* BASE_SPEC_SHARE_H_ */

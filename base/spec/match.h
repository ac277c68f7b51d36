/* Which requests a budget or a limit is for. */
#ifndef BASE_SPEC_MATCH_H_
#define BASE_SPEC_MATCH_H_

#include "base/spec/pairs.h"

struct spec_match {              /* "" = not matched on. At least one, enforced as AND. */
    struct slice org, team, key; /* Of the key: known before the body is. */
    struct slice user, session;
    /* Of the attempt. model: a glob over "m", "provider/m" and the name that the client asked for.
     */
    struct slice provider, model;
    struct spec_kv *tags;
    size_t n_tags;
};

/* "NAME/VALUE": what a budget or limit with `each` has for a value (raft/state/fsm_each.c). */
static inline bool spec_is_child(struct slice name)
{
    return slice_find(name, '/') < name.n;
}

#ifdef SPEC_TABLES
#define EACH_LEVEL 5

static bool match_is_each(struct slice s)
{
    return slice_eq(s, SLICE("user")) || slice_eq(s, SLICE("key")) ||
           slice_eq(s, SLICE("session")) ||
           (slice_starts(s, SLICE("tag.")) && s.n > 4 && s.n <= 4 + NAME_BYTES_MAX);
}

/* What `each` names may not stand in `match` too: there would be one value. */
static void match_check_each(struct field_reader *r, const struct field_at *at, struct slice each,
                             struct slice of, const struct spec_match *m)
{
    struct field_at here = {at, "each", 0}, owner = {at, "of", 0};
    bool stands = (slice_eq(each, SLICE("user")) && m->user.n > 0) ||
                  (slice_eq(each, SLICE("key")) && m->key.n > 0) ||
                  (slice_eq(each, SLICE("session")) && m->session.n > 0);

    for (size_t i = 0; i < m->n_tags && slice_starts(each, SLICE("tag.")); i++) {
        stands = stands || slice_eq(m->tags[i].key, slice_of(each.p + 4, each.n - 4));
    }
    if (each.n > 0 && !match_is_each(each)) {
        field_fail(r, &here, "expected user, key, session or tag.<k>");
    } else if (stands) {
        field_fail(r, &here, "match names one %.*s already", SLICE_FMT(each));
    } else if (r->is_new && of.n > 0) {
        field_fail(r, &owner, "is made from the one with `each`: change that");
    }
}

static void match_read_tags(struct field_reader *r, const struct field_at *at,
                            const struct field *f, yyjson_val *v, void *to)
{
    struct spec_match *m = to;

    (void)f;
    pairs_tags(r, at, v, &m->tags, &m->n_tags);
}

/* "*" would be a user of that name: nobody. */
static void match_check(struct field_reader *r, const struct field_at *at, yyjson_val *obj,
                        void *to)
{
    const struct spec_match *m = to;
    const struct slice texts[] = {m->user, m->session};
    const char *const names[] = {"user", "session"};

    (void)obj;
    if (m->org.n + m->team.n + m->key.n + m->provider.n + m->user.n + m->session.n + m->model.n +
            m->n_tags ==
        0) {
        field_fail(r, at,
                   "expected at least one of org, team, user, key, model, provider, session, "
                   "tag.<k>");
    }
    for (size_t i = 0; i < m->n_tags && r->is_new; i++) {
        if (slice_eq(m->tags[i].value, SLICE("*"))) {
            field_fail(
                r, at,
                "tag.%.*s: \"*\" is no pattern here: it would match that text alone. For one "
                "each write `each: tag.%.*s` beside match",
                SLICE_FMT(m->tags[i].key), SLICE_FMT(m->tags[i].key));
        }
    }
    for (size_t i = 0; i < 2 && r->is_new; i++) {
        struct field_at here = {at, names[i], 0};
        if (slice_eq(texts[i], SLICE("*"))) {
            field_fail(r, &here,
                       "\"*\" is no pattern here: it would match one %s of that name. Without "
                       "this line all count together; for one each write `each: %s` beside match",
                       names[i], names[i]);
        }
    }
}

static const struct field match_rows[] = {
    {"org", FIELD_NAME, FIELD_AT(spec_match, org), .of = KIND_ORG,
     .doc = "The organisation of the key's team."},
    {"team", FIELD_NAME, FIELD_AT(spec_match, team), .of = KIND_TEAM, .doc = "The key's team."},
    {"user", FIELD_TEXT, FIELD_FILLED, FIELD_AT(spec_match, user), NAME_BYTES_MAX,
     .doc = "The key's user, or what the request says in x-quorate-user."},
    {"key", FIELD_NAME, FIELD_AT(spec_match, key), .of = KIND_KEY,
     .values = "the name of a key; for one each write `each: key` beside match",
     .doc = "The key's public id."},
    {"model", FIELD_TEXT, FIELD_FILLED, FIELD_AT(spec_match, model), NAME_BYTES_MAX,
     .doc = "A pattern such as gpt-4o* or openai/*, for what the client or the provider is asked "
            "for; a route's name too."},
    {"provider", FIELD_NAME, FIELD_AT(spec_match, provider), .of = KIND_PROVIDER,
     .doc = "The provider that is asked."},
    {"session", FIELD_TEXT, FIELD_FILLED, FIELD_AT(spec_match, session), NAME_BYTES_MAX,
     .doc = "What the request says in x-quorate-session."},
    {"tag.<k>", FIELD_TAGS, .read = match_read_tags, .values = "a text",
     .doc = "What the request says of <k> in x-quorate-metadata."},
};
static const struct field_table match_table = {
    .doc = "Which requests it is for: all of its lines must hold, and there is at least one.",
    FIELD_ROWS(match_rows),
    .check = match_check};
#endif

#endif /* BASE_SPEC_MATCH_H_ */

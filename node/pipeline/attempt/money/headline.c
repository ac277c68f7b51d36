#include "node/pipeline/attempt/money/headline.h"

#include <string.h>

#include "base/clock.h"
#include "node/gov/view/view_child.h"
#include "node/pipeline/request/key_cure.h"

/* A hard budget rarely reaches 0, so it counts as used up with half a percent left. */
#define USED_UP_DIVISOR 200

static const char *headline_owner(const struct req *r, const struct view_budget *b)
{
    const struct view_child *child = r->caller.key->child;
    const struct spec_match *m = &b->spec.match;

    if (m->session.n > 0) {
        return "This session's";
    }
    if (m->user.n > 0 || b->spec.prepaid) {
        return "Your";
    }
    if (m->key.n > 0 || (child != NULL && b == child->budget)) {
        return "This key's";
    }
    if (m->n_tags > 0 || match_only(m->team).n + m->org.n == 0 || key_cure_is_customer(r)) {
        return "A shared";
    }
    return m->team.n > 0 ? "Your team's" : "Your organization's";
}

static const char *headline_shortage(const struct gov_refusal *why)
{
    if (why->code == GOV_RESERVED || gov_refusal_must_wait(why)) {
        return "is held by other requests right now";
    }
    if (why->too_large) {
        return "does not allow a single request of this size";
    }
    /* The limit of a balance is all that was ever paid in. */
    if (why->left <= (why->prepaid ? 0 : why->limit / USED_UP_DIVISOR)) {
        return "is used up";
    }
    return why->prepaid ? "is too low for this request" : "has too little left for this request";
}

static const char *headline_renewal(const struct req *r, const struct gov_refusal *why)
{
    static const char *const months[] = {"January",   "February", "March",    "April",
                                         "May",       "June",     "July",     "August",
                                         "September", "October",  "November", "December"};
    char text[CIVIL_TEXT_BYTES];
    struct civil at;

    if (why->code == GOV_RESERVED || gov_refusal_must_wait(why)) {
        return "; try again shortly";
    }
    if (why->too_large) {
        return "";
    }
    if (why->every == WINDOW_ROLLING) {
        return "; it renews gradually, as earlier use expires";
    }
    if (why->resets_at_ms == 0) {
        return "";
    }
    civil_from_ms(why->resets_at_ms, &at);
    civil_text(why->resets_at_ms, text);
    return arena_printf(r->arena, "; it renews on %s %s at %.*s UTC",
                        arena_u64(r->arena, (uint64_t)at.day), months[at.month - 1],
                        (int)strlen("HH:MM"), strchr(text, 'T') + 1);
}

const char *headline_of_budget(const struct req *r, const struct view_budget *b,
                               const struct gov_refusal *why, const char *limit)
{
    static const char *const names[] = {
        [WINDOW_ONCE] = "budget",          [WINDOW_HOUR] = "hourly budget",
        [WINDOW_DAY] = "daily budget",     [WINDOW_WEEK] = "weekly budget",
        [WINDOW_MONTH] = "monthly budget", [WINDOW_QUARTER] = "quarterly budget",
        [WINDOW_YEAR] = "yearly budget",   [WINDOW_ROLLING] = "budget"};
    const bool is_of_model = b != NULL && b->spec.match.model.n + b->spec.match.provider.n > 0;
    const bool has_limit = limit != NULL && !why->prepaid;

    return arena_printf(r->arena, "%s %s%s%s%s %s%s%s.", b != NULL ? headline_owner(r, b) : "The",
                        why->prepaid ? "balance" : names[why->every], has_limit ? " of " : "",
                        has_limit ? limit : "", is_of_model ? " for this model" : "",
                        headline_shortage(why), headline_renewal(r, why),
                        b != NULL ? budget_cure_link(r, b, why) : "");
}

/* Rounds up, so that waiting that long is enough. */
static const char *headline_wait(const struct req *r, uint64_t s)
{
    if (s < 120) {
        return s <= 1 ? "a second" : arena_printf(r->arena, "%s seconds", arena_u64(r->arena, s));
    }
    return s < 7200 ? arena_printf(r->arena, "%s minutes", arena_u64(r->arena, (s + 59) / 60))
                    : arena_printf(r->arena, "%s hours", arena_u64(r->arena, (s + 3599) / 3600));
}

/* Returns words such as "1 request per minute". */
static const char *headline_rate(const struct req *r, const struct permit_refusal *why)
{
    const char *meter =
        why->meter == METER_CONCURRENCY ? "requests_at_a_time" : permit_meter_name(why->meter);
    const char *plural = strstr(meter, "s_");
    char *words = arena_printf(r->arena, "%s %.*s%s", arena_u64(r->arena, (uint64_t)why->limit),
                               (int)(plural - meter), meter, plural + (why->limit == 1));

    for (char *p = words; (p = strchr(p, '_')) != NULL;) {
        *p = ' ';
    }
    return words;
}

const char *headline_of_limit(const struct req *r, const struct permit_refusal *why,
                              int64_t retry_after_s)
{
    if (why->too_large) {
        return arena_printf(r->arena, "This request is too large for a limit of %s.",
                            headline_rate(r, why));
    }
    /* Another target or node may have room sooner, so this one's time would mislead. */
    if (why->owner != KIND_LIMIT || why->of_class != NULL || why->degraded) {
        return "This model is busy right now.";
    }
    if (why->meter == METER_CONCURRENCY) {
        return arena_printf(r->arena,
                            "You have reached a limit of %s; try again when one has finished.",
                            headline_rate(r, why));
    }
    return arena_printf(r->arena, "You have reached a limit of %s; it has room again in %s.",
                        headline_rate(r, why), headline_wait(r, (uint64_t)retry_after_s));
}

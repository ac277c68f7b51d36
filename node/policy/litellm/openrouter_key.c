#include "node/policy/litellm/openrouter_key.h"

#include "base/clock.h"
#include "base/text/split.h"

void openrouter_key_count(struct openrouter_usage *u, const struct usage_row *r, int64_t now_ms)
{
    const int64_t today = now_ms / 86400000, age = today - r->hour / 24;
    const i128 pusd = usage_sums_charged(&r->sums);
    struct civil now;

    civil_from_ms(now_ms, &now);
    u->total += pusd;
    u->daily += age <= 0 ? pusd : 0;
    u->weekly += age <= (today + 3) % 7 ? pusd : 0; /* 1970 began three days after a Monday. */
    u->monthly += age < now.day ? pusd : 0;
    u->last_hour = r->hour > u->last_hour ? r->hour : u->last_hour;
}

void openrouter_key_fill(struct jsonw *w, const char *names, const char *json)
{
    for (struct slice rest = slice_str(names); rest.n > 0;) {
        jsonw_key_slice(w, split_next(&rest, ' '));
        jsonw_raw(w, slice_str(json));
    }
}

void openrouter_key_write(struct jsonw *w, const struct litellm_key_budget *b,
                          const struct openrouter_usage *u)
{
    static const char *const resets[] = {[WINDOW_ONCE] = NULL,       [WINDOW_HOUR] = "hourly",
                                         [WINDOW_DAY] = "daily",     [WINDOW_WEEK] = "weekly",
                                         [WINDOW_MONTH] = "monthly", [WINDOW_QUARTER] = "quarterly",
                                         [WINDOW_YEAR] = "yearly",   [WINDOW_ROLLING] = "rolling"};
    const bool is_hard = b->spec != NULL && b->spec->mode == SPEC_MODE_HARD;

    litellm_key_write_usd(w, "limit", is_hard ? b->limit : -1);
    litellm_key_write_usd(w, "limit_remaining", is_hard ? i128_max(b->limit - b->spent, 0) : -1);
    if (b->spec != NULL && b->spec->window.every != WINDOW_ONCE) {
        jsonw_kstr(w, "limit_reset", resets[b->spec->window.every]);
    } else {
        openrouter_key_fill(w, "limit_reset", "null");
    }
    litellm_key_write_usd(w, "usage", u->total);
    litellm_key_write_usd(w, "usage_daily", u->daily);
    litellm_key_write_usd(w, "usage_weekly", u->weekly);
    litellm_key_write_usd(w, "usage_monthly", u->monthly);
    openrouter_key_fill(w, "byok_usage byok_usage_daily byok_usage_weekly byok_usage_monthly", "0");
    openrouter_key_fill(w, "creator_user_id", "null");
    jsonw_kbool(w, "include_byok_in_limit", true);
}

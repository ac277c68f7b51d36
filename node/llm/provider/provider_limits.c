/* What answers say of the account's limits. Anthropic's are of a minute. Those of OpenAI and its
 * kin do not say so: it follows from how long what is used takes to come back. */
#include "node/llm/provider/provider.h"

#include "base/check.h"

#define LIMITS_MAX    ((uint64_t)1 << 39)
#define LIMITS_MS_MAX ((uint64_t)400 * 86400000)

/* "6m0s", "1.5s", "20ms", "1h2m3s": milliseconds. False: it is none. */
static bool limits_duration(struct slice s, uint64_t *ret_ms)
{
    uint64_t ms = 0;

    if (s.n == 0 || s.n > 32) {
        return false;
    }
    while (s.n > 0) {
        uint64_t whole = 0, thousandths = 0, unit = 0, place = 100;
        size_t i = 0;
        for (; i < s.n && s.p[i] >= '0' && s.p[i] <= '9' && whole < LIMITS_MS_MAX; i++) {
            whole = whole * 10 + (uint64_t)(s.p[i] - '0');
        }
        if (i == 0 || whole >= LIMITS_MS_MAX) {
            return false;
        }
        if (i < s.n && s.p[i] == '.') {
            for (i++; i < s.n && s.p[i] >= '0' && s.p[i] <= '9'; i++, place /= 10) {
                thousandths += (uint64_t)(s.p[i] - '0') * place;
            }
        }
        s = slice_of(s.p + i, s.n - i);
        unit = slice_starts(s, SLICE("ms"))  ? 1
               : slice_starts(s, SLICE("s")) ? 1000
               : slice_starts(s, SLICE("m")) ? 60000
               : slice_starts(s, SLICE("h")) ? 3600000
               : slice_starts(s, SLICE("d")) ? 86400000
                                             : 0;
        if (unit == 0) {
            return false;
        }
        s = slice_of(s.p + (unit == 1 ? 2 : 1), s.n - (unit == 1 ? 2 : 1));
        ms += whole * unit + thousandths * unit / 1000;
    }
    *ret_ms = ms;
    return ms <= LIMITS_MS_MAX;
}

/* All of @limit comes back in the time that @used takes, times their ratio. */
static bool limits_window(struct provider_limit *l, uint64_t remaining, struct slice reset)
{
    uint64_t used = (uint64_t)l->limit - remaining, ms = 0, window_ms;

    if (remaining >= (uint64_t)l->limit || !limits_duration(slice_trim(reset), &ms) || ms == 0) {
        return false;
    }
    window_ms = (uint64_t)((double)ms * ((double)l->limit / (double)used));
    l->window = window_ms < 10000         ? PROVIDER_SECOND
                : window_ms < 1800000     ? PROVIDER_MINUTE
                : window_ms < 6 * 3600000 ? PROVIDER_HOUR
                                          : PROVIDER_DAY;
    return window_ms < 2 * (uint64_t)86400000;
}

static bool limits_count(const struct headers *h, const char *name, uint64_t *ret)
{
    return scan_u64(slice_trim(headers_get(h, name)), LIMITS_MAX, ret) == 0;
}

size_t provider_limits(const struct headers *h, struct provider_limit *out)
{
    static const char *const names[PROVIDER_LIMITS_MAX][4] = {
        {"anthropic-ratelimit-requests-limit", "x-ratelimit-limit-requests",
         "x-ratelimit-remaining-requests", "x-ratelimit-reset-requests"},
        {"anthropic-ratelimit-tokens-limit", "x-ratelimit-limit-tokens",
         "x-ratelimit-remaining-tokens", "x-ratelimit-reset-tokens"},
        {"anthropic-ratelimit-input-tokens-limit", NULL, NULL, NULL},
        {"anthropic-ratelimit-output-tokens-limit", NULL, NULL, NULL},
    };
    size_t n = 0;

    for (size_t i = 0; i < PROVIDER_LIMITS_MAX; i++) {
        struct provider_limit *l = &out[n];
        uint64_t limit, remaining;
        *l = (struct provider_limit){.window = PROVIDER_MINUTE};
        l->of = i == 0   ? PROVIDER_REQUESTS
                : i == 1 ? PROVIDER_TOKENS
                : i == 2 ? PROVIDER_INPUT
                         : PROVIDER_OUTPUT;
        if (limits_count(h, names[i][0], &limit) && limit > 0) {
            l->limit = (int64_t)limit;
            n++;
        } else if (names[i][1] != NULL && limits_count(h, names[i][1], &limit) && limit > 0 &&
                   limits_count(h, names[i][2], &remaining)) {
            l->limit = (int64_t)limit;
            n += limits_window(l, remaining, headers_get(h, names[i][3]));
        }
    }
    return n;
}

#include "node/telemetry/formats/url_params.h"

#include "base/clock.h"
#include "base/crypto.h"
#include "base/strmap.h"
#include "base/text/split.h"

#define TIME_DATE_CHARS    10
#define TIME_SECONDS_CHARS 19
#define TIME_CHARS_MAX     40

static struct slice params_decode(struct arena *a, struct slice raw)
{
    char *text = arena_strdup(a, raw);

    for (size_t i = 0; i < raw.n; i++) {
        text[i] = text[i] == '+' ? ' ' : text[i];
    }
    return percent_decode(a, slice_of(text, raw.n));
}

struct url_params url_params_read(struct slice query, struct arena *a)
{
    struct url_params all = {.n = 0};
    struct strmap seen;
    size_t room = 1;

    for (size_t i = 0; i < query.n; i++) {
        room += query.p[i] == '&';
    }
    all.v = arena_alloc(a, room * sizeof *all.v);
    strmap_init(&seen);
    while (query.n > 0) {
        struct slice value = split_next(&query, '&');
        struct url_param *p = &all.v[all.n];

        if (value.n > 0) {
            p->name = params_decode(a, split_next(&value, '='));
            p->value = params_decode(a, value);
            p->is_repeat = strmap_put(&seen, p->name, p) != NULL;
            all.n++;
        }
    }
    strmap_deinit(&seen);
    return all;
}

struct slice url_params_get(const struct url_params *all, struct slice name)
{
    for (size_t i = 0; i < all->n; i++) {
        if (slice_eq(all->v[i].name, name)) {
            return all->v[i].value;
        }
    }
    return SLICE("");
}

size_t url_params_all(const struct url_params *all, struct slice name, struct arena *a,
                      struct slice **ret)
{
    size_t n = 0;

    *ret = arena_alloc(a, (all->n + 1) * sizeof **ret);
    for (size_t i = 0; i < all->n; i++) {
        if (slice_eq(all->v[i].name, name) && all->v[i].value.n > 0) {
            (*ret)[n++] = all->v[i].value;
        }
    }
    return n;
}

bool url_params_is_listed(struct slice words, struct slice name)
{
    while (words.n > 0 && name.n > 0) {
        if (slice_eq(scan_word(&words), name)) {
            return true;
        }
    }
    return false;
}

/* Returns the fraction of the second, which civil_parse_any() leaves out. */
static uint64_t params_microseconds(const char *text, size_t n)
{
    bool more = n > TIME_SECONDS_CHARS && text[TIME_SECONDS_CHARS] == '.';
    uint64_t us = 0;

    for (size_t i = TIME_SECONDS_CHARS + 1; i <= TIME_SECONDS_CHARS + 6; i++) {
        more = more && i < n && text[i] >= '0' && text[i] <= '9';
        us = us * 10 + (more ? (uint64_t)(text[i] - '0') : 0);
    }
    return us;
}

bool url_params_time(struct arena *a, struct slice text, struct slice *ret_text, uint64_t *ret_us)
{
    char fixed[TIME_CHARS_MAX + 2] = {0};
    int64_t ms;

    if (!slice_copy_str(text, fixed, TIME_CHARS_MAX)) {
        return false;
    }
    /* A space is the separator that Python prints, or the '+' of an offset that was not escaped. */
    for (size_t i = TIME_DATE_CHARS; i < text.n; i++) {
        if (fixed[i] == ' ') {
            fixed[i] = i == TIME_DATE_CHARS ? 'T' : '+';
        }
    }
    if (civil_parse_any(fixed, &ms) != 0) {
        fixed[text.n] = 'Z';
    }
    if (civil_parse_any(fixed, &ms) != 0 || ms < 0) {
        return false;
    }
    if (ret_text != NULL) {
        *ret_text = arena_slice(a, slice_str(fixed));
    }
    *ret_us = (uint64_t)ms * 1000 + params_microseconds(fixed, text.n);
    return true;
}

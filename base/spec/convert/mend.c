#include "base/spec/convert/mend.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/text/split.h"
#include "base/tz.h"

#define MEND_TEXT_BYTES 256 /* What is longer is no word and no number. */
#define MEND_DEPTH_MAX  16
#define MEND_POWER_MAX  15 /* Of ten, in "1e6". */

/* --- one type each: appends the text that is read, or nothing --- */

static bool mend_bool(struct slice text, struct buf *out)
{
    static const char *const words[][2] = {{"true", "true"}, {"yes", "true"},    {"on", "true"},
                                           {"y", "true"},    {"false", "false"}, {"no", "false"},
                                           {"off", "false"}, {"n", "false"}};

    for (size_t i = 0; i < ARRAY_LEN(words); i++) {
        if (slice_ieq(text, slice_str(words[i][0]))) {
            buf_add_str(out, words[i][1]);
            return true;
        }
    }
    return false;
}

/* "Month", "least-busy": the word of @values that it is but for case, '-' and ' '. */
static bool mend_same_word(struct slice values, struct slice text, struct buf *out)
{
    while (values.n > 0) {
        struct slice word = scan_word(&values);
        size_t same = 0;
        while (same < word.n && word.n == text.n &&
               (tolower((unsigned char)text.p[same]) == word.p[same] ||
                (word.p[same] == '_' && (text.p[same] == '-' || text.p[same] == ' ')))) {
            same++;
        }
        if (word.n > 0 && same == word.n) {
            buf_add_slice(out, word);
            return true;
        }
    }
    return false;
}

/* "monthly", "tokens" for one of them: other words for the same. */
static bool mend_word(struct slice values, struct slice text, struct buf *out)
{
    static const char *const words[][2] = {
        {"hourly", "hour"}, {"daily", "day"},        {"weekly", "week"}, {"monthly", "month"},
        {"yearly", "year"}, {"annually", "year"},    {"dollar", "usd"},  {"dollars", "usd"},
        {"us$", "usd"},     {"quarterly", "quarter"}};
    char plural[MEND_TEXT_BYTES];

    if (mend_same_word(values, text, out)) {
        return true;
    }
    for (size_t i = 0; i < ARRAY_LEN(words); i++) {
        if (slice_ieq(text, slice_str(words[i][0])) &&
            mend_same_word(values, slice_str(words[i][1]), out)) {
            return true;
        }
    }
    if (text.n < 2 || text.n + 1 >= sizeof plural) {
        return false;
    }
    memcpy(plural, text.p, text.n);
    plural[text.n] = 's';
    return mend_same_word(values, slice_of(plural, text.n + 1), out);
}

static size_t mend_digits(struct slice text)
{
    size_t n = 0;

    while (n < text.n && ((text.p[n] >= '0' && text.p[n] <= '9') || text.p[n] == '.')) {
        n++;
    }
    return n;
}

/* "1.5e6", "1.5M", "200k": by how many places the point moves. Gives how many bytes say so. */
static size_t mend_power(struct slice text, size_t *ret)
{
    uint64_t power;
    size_t sign;

    if (text.n > 0 && (text.p[0] == 'k' || text.p[0] == 'K' || text.p[0] == 'M') &&
        (text.n == 1 || !isalpha((unsigned char)text.p[1]))) {
        *ret = text.p[0] == 'M' ? 6 : 3;
        return 1;
    }
    sign = text.n > 1 && text.p[1] == '+';
    if (text.n > 1 + sign && (text.p[0] == 'e' || text.p[0] == 'E')) {
        struct slice digits = slice_of(text.p + 1 + sign, text.n - 1 - sign);
        digits.n = mend_digits(digits);
        if (scan_u64(digits, MEND_POWER_MAX, &power) == 0) {
            *ret = (size_t)power;
            return 1 + sign + digits.n;
        }
    }
    return 0;
}

/* "1.5" and 3 -> "1500". @digits has the room. */
static size_t mend_shift(char *digits, size_t n, size_t power)
{
    size_t dot = slice_find(slice_of(digits, n), '.');

    for (; power > 0; power--) {
        if (dot + 1 < n) {
            digits[dot] = digits[dot + 1];
            digits[++dot] = '.';
        } else {
            n = dot;
            digits[n++] = '0';
            dot = n;
        }
    }
    return dot + 1 == n ? dot : n;
}

/* "500 USD", "$500", "500usd" -> "500usd"; "600", "600.0", "10_000" -> the number. A comma may
 * stand for thousands or for a fraction: left as it is. */
static bool mend_number(const struct field *f, struct slice text, struct buf *out)
{
    bool dollars = slice_starts(text, SLICE("$"));
    char digits[MEND_TEXT_BYTES + MEND_POWER_MAX], *end = digits;
    struct slice rest = slice_trim(slice_of(text.p + dollars, text.n - dollars)), unit;
    size_t n = 0, power = 0;

    while (n < rest.n && (mend_digits(slice_of(rest.p + n, 1)) == 1 || rest.p[n] == '_')) {
        if (rest.p[n] != '_') {
            *end++ = rest.p[n];
        }
        n++;
    }
    if (n > 0) {
        n += mend_power(slice_of(rest.p + n, rest.n - n), &power);
    }
    unit = slice_trim(slice_of(rest.p + n, rest.n - n));
    rest = slice_of(digits, mend_shift(digits, (size_t)(end - digits), power));
    if (f->type == FIELD_COUNT && slice_find(rest, '.') < rest.n) { /* "600.0" */
        size_t dot = slice_find(rest, '.');
        for (size_t i = dot + 1; i < rest.n; i++) {
            if (rest.p[i] != '0') {
                return false;
            }
        }
        rest.n = dot;
    }
    buf_add_slice(out, rest);
    if (unit.n == 0 && !dollars) {
        return rest.n > 0;
    }
    if (f->type == FIELD_COUNT) { /* "50 %" */
        return rest.n > 0 && f->unit != NULL && slice_eq(unit, SLICE("%")) &&
               slice_eq(slice_str(f->unit), SLICE("percent"));
    }
    if (dollars || slice_eq(unit, SLICE("$"))) {
        buf_add_str(out, "usd");
        return rest.n > 0 && (unit.n == 0 || !dollars || slice_ieq(unit, SLICE("usd")));
    }
    return rest.n > 0 &&
           mend_word(SLICE("usd tokens input_tokens output_tokens requests"), unit, out);
}

/* "10 minutes", "1h30m" -> "10m", "90m" */
static bool mend_duration(struct slice text, struct buf *out)
{
    static const struct {
        const char *names, *unit;
        uint64_t ms;
    } units[] = {
        {"w week weeks", "w", 604800000},         {"d day days", "d", 86400000},
        {"h hr hrs hour hours", "h", 3600000},    {"m min mins minute minutes", "m", 60000},
        {"s sec secs second seconds", "s", 1000}, {"ms millisecond milliseconds", "ms", 1}};
    uint64_t sum = 0, n;

    if (scan_duration_ms(text, &n) == 0) {
        buf_add_slice(out, text);
        return true;
    }
    while (text.n > 0) {
        size_t digits = mend_digits(text), end = digits, i;
        struct slice unit;
        while (end < text.n && !(text.p[end] >= '0' && text.p[end] <= '9')) {
            end++;
        }
        unit = slice_trim(slice_of(text.p + digits, end - digits));
        for (i = 0; i < ARRAY_LEN(units); i++) {
            struct buf ignored;
            bool found;
            buf_init(&ignored, MEND_TEXT_BYTES);
            found = mend_word(slice_str(units[i].names), unit, &ignored);
            buf_deinit(&ignored);
            if (found) {
                break;
            }
        }
        if (i == ARRAY_LEN(units) || scan_u64(slice_of(text.p, digits), 1000000, &n) != 0) {
            return false;
        }
        sum += n * units[i].ms;
        text = slice_of(text.p + end, text.n - end);
    }
    for (size_t i = 0; i < ARRAY_LEN(units); i++) {
        if (sum > 0 && sum % units[i].ms == 0 && units[i].ms != 604800000) {
            buf_printf(out, "%" PRIu64 "%s", sum / units[i].ms, units[i].unit);
            return true;
        }
    }
    return false;
}

/* "32 mib", "32Mi" -> "32MiB". "32MB" may be meant either way: left as it is. */
static bool mend_size(struct slice text, struct buf *out)
{
    size_t digits = mend_digits(text);
    struct slice unit = slice_trim(slice_of(text.p + digits, text.n - digits));
    const char *const units[] = {"KiB", "MiB", "GiB"};

    for (size_t i = 0; i < ARRAY_LEN(units) && digits > 0; i++) {
        if (slice_ieq(unit, slice_str(units[i])) || slice_ieq(unit, slice_of(units[i], 2))) {
            buf_add_slice(out, slice_of(text.p, digits));
            buf_add_str(out, units[i]);
            return true;
        }
    }
    return false;
}

/* Other forms of RFC 3339: "2026-12-31T01:00:00+01:00". */
static bool mend_time(struct slice text, struct buf *out)
{
    char zero_terminated[64], utc[CIVIL_TEXT_BYTES];
    int64_t ms;

    if (!slice_copy_str(text, zero_terminated, sizeof zero_terminated) ||
        civil_parse_any(zero_terminated, &ms) != 0) {
        return false;
    }
    civil_text(ms, utc);
    buf_add_str(out, utc);
    return true;
}

static bool mend_zone(struct slice text, struct buf *out)
{
    char name[TZ_NAME_BYTES_MAX + 1];

    if (slice_ieq(text, SLICE("utc"))) {
        buf_add_str(out, "UTC");
        return true;
    }
    if (!tz_find(text, name)) {
        return false;
    }
    buf_add_str(out, name);
    return true;
}

/* "Rolling 24 hours" is a word and a duration; "1 month" is a month. */
static bool mend_words(const struct field *f, struct slice text, struct buf *out)
{
    struct slice rest;
    size_t space;

    if (slice_starts(text, SLICE("1 "))) {
        text = slice_trim(slice_of(text.p + 2, text.n - 2));
    }
    space = slice_find(text, ' ');
    rest = slice_trim(slice_of(text.p + space, text.n - space));

    if (mend_word(slice_str(f->values), text, out)) {
        return true;
    }
    if (rest.n == 0 || !mend_word(slice_str(f->values), slice_of(text.p, space), out)) {
        return false;
    }
    buf_add_u8(out, ' ');
    return mend_duration(rest, out);
}

static bool mend_text(const struct field *f, struct slice text, struct buf *out)
{
    switch (f->type) {
    case FIELD_BOOL:
        return mend_bool(text, out);
    case FIELD_COUNT:
    case FIELD_DECIMAL:
        return mend_number(f, text, out);
    case FIELD_WORD:
        return mend_words(f, text, out);
    case FIELD_ZONE:
        return mend_zone(text, out);
    case FIELD_TIME:
        return mend_time(text, out);
    case FIELD_DURATION:
        return mend_duration(text, out);
    case FIELD_SIZE:
        return mend_size(text, out);
    case FIELD_TEXT:
    case FIELD_NAME:
    case FIELD_URL:
    case FIELD_DATE:
    case FIELD_ADDR:
    case FIELD_FILE:
    case FIELD_FOLDER:
    case FIELD_HEX:
    case FIELD_OBJECT:
    case FIELD_LIST:
    case FIELD_TAGS:
    case FIELD_MAP:
    case FIELD_LATER:
        break;
    }
    return false;
}

/* --- a document --- */

static void mend_copy(struct jsonw *w, yyjson_val *v)
{
    size_t n;
    char *text = yyjson_val_write(v, 0, &n);

    jsonw_raw(w, text != NULL ? slice_of(text, n) : SLICE("null"));
    free(text);
}

/* Whether @v is read as it stands. A row with a reader of its own is asked by its type. */
static bool mend_is_good(const struct field *f, yyjson_val *v)
{
    struct arena arena;
    char member[64];
    bool good;

    if (f->type == FIELD_ZONE || !field_json_fits(f, v)) {
        return false; /* A zone's form says nothing of whether it is there. */
    }
    arena_init(&arena, NULL);
    good = field_scalar(f, yyjson_is_bool(v) ? SLICE("true") : field_text(v), &arena, member);
    arena_deinit(&arena);
    return good;
}

static void mend_scalar(const struct field *f, yyjson_val *v, struct jsonw *w)
{
    struct slice text = slice_trim(field_text(v));
    struct buf mended;

    buf_init(&mended, MEND_TEXT_BYTES);
    if (text.n == 0 || text.n >= MEND_TEXT_BYTES || mend_is_good(f, v) ||
        !mend_text(f, text, &mended) || mended.full ||
        (slice_eq(buf_slice(&mended), text) && field_json_fits(f, v))) {
        mend_copy(w, v);
    } else if (f->type == FIELD_BOOL || f->type == FIELD_COUNT) {
        jsonw_raw(w, buf_slice(&mended));
    } else {
        jsonw_slice(w, buf_slice(&mended));
    }
    buf_deinit(&mended);
}

/* Whether the text @v stands for an object of @t. Of two members, a single word may be either. */
static bool mend_is_whole(const struct field_table *t, yyjson_val *v)
{
    const struct slice text = field_text(v);

    return t->whole != NULL && text.n > 0 &&
           (strchr(t->whole, '/') == NULL || slice_find(text, '/') < text.n);
}

/* The second of two members keeps any further slashes, which the names of models may have. */
static void mend_whole(const struct field_table *t, yyjson_val *v, struct jsonw *w)
{
    struct slice second = slice_str(t->whole), text = field_text(v);
    const struct slice first = split_next(&second, '/');

    jsonw_obj(w);
    jsonw_key_slice(w, first);
    if (second.n == 0) {
        mend_scalar(field_find(t, first), v, w);
    } else {
        jsonw_slice(w, split_next(&text, '/'));
        jsonw_key_slice(w, second);
        jsonw_slice(w, text);
    }
    jsonw_obj_end(w);
}

static void mend_object(const struct field_table *t, yyjson_val *obj, struct jsonw *w,
                        unsigned depth);

static void mend_value(const struct field *f, yyjson_val *v, struct jsonw *w, unsigned depth)
{
    yyjson_val *item;
    size_t i, n;

    if (f != NULL && f->table != NULL && yyjson_is_obj(v) && depth < MEND_DEPTH_MAX) {
        mend_object(f->table, v, w, depth + 1);
    } else if (f != NULL && f->table != NULL && mend_is_whole(f->table, v)) {
        mend_whole(f->table, v, w);
    } else if (f != NULL && (f->flags & FIELD_SEVERAL) != 0 && yyjson_arr_size(v) == 1 &&
               slice_find(json_slice(yyjson_arr_get_first(v)), ',') ==
                   yyjson_get_len(yyjson_arr_get_first(v))) {
        mend_copy(w, yyjson_arr_get_first(v));
    } else if (f != NULL && f->item != NULL && yyjson_is_arr(v)) {
        jsonw_arr(w);
        yyjson_arr_foreach(v, i, n, item)
        {
            mend_value(f->item, item, w, depth);
        }
        jsonw_arr_end(w);
    } else if (f != NULL && f->item != NULL &&
               (f->item->table == NULL || mend_is_whole(f->item->table, v)) &&
               field_text(v).n > 0 && slice_find(field_text(v), ',') == field_text(v).n) {
        jsonw_arr(w); /* A list of one. */
        mend_value(f->item, v, w, depth);
        jsonw_arr_end(w);
    } else if (f != NULL && (yyjson_is_str(v) || yyjson_is_raw(v))) {
        mend_scalar(f, v, w);
    } else {
        mend_copy(w, v);
    }
}

static void mend_patches(const struct field_table *t, yyjson_val *map, struct jsonw *w,
                         unsigned depth)
{
    const struct field patch = {.type = FIELD_OBJECT, .table = t};
    yyjson_val *key, *value;
    size_t i, n;

    jsonw_obj(w);
    yyjson_obj_foreach(map, i, n, key, value)
    {
        jsonw_key_slice(w, json_slice(key));
        mend_value(&patch, value, w, depth);
    }
    jsonw_obj_end(w);
}

static void mend_object(const struct field_table *t, yyjson_val *obj, struct jsonw *w,
                        unsigned depth)
{
    yyjson_val *key, *value;
    size_t i, n;

    jsonw_obj(w);
    yyjson_obj_foreach(obj, i, n, key, value)
    {
        const struct field *f = field_find(t, json_slice(key));

        jsonw_key_slice(w, json_slice(key));
        if (f != NULL && (f->flags & FIELD_PATCHES) != 0 && yyjson_is_obj(value)) {
            mend_patches(t, value, w, depth);
        } else {
            mend_value(f, value, w, depth);
        }
    }
    jsonw_obj_end(w);
}

void mend_json(const struct field_table *t, struct slice json, struct buf *out)
{
    yyjson_doc *doc;
    struct jsonw w;

    if (json_parse_raw_numbers(json, &doc, NULL) != 0) {
        buf_add_slice(out, json);
        return;
    }
    jsonw_init(&w, out);
    if (yyjson_is_obj(yyjson_doc_get_root(doc))) {
        mend_object(t, yyjson_doc_get_root(doc), &w, 0);
    } else {
        mend_copy(&w, yyjson_doc_get_root(doc));
    }
    yyjson_doc_free(doc);
}

/* --- a resource --- */

const struct vendor *mend_vendor_at(struct slice url)
{
    size_t at = slice_search(url, SLICE("://"));
    struct slice host = at < url.n ? slice_of(url.p + at + 3, url.n - at - 3) : SLICE("");

    host.n = slice_find(host, '/');
    host.n = slice_find(host, ':');
    return vendor_of_host(host);
}

/* A cloud can host Claude beside its own models. The URL shows which dialect is meant. */
struct slice mend_dialect_at(const struct vendor *v, struct slice url)
{
    while (url.n > 0 && url.p[url.n - 1] == '/') {
        url.n--;
    }
    if (slice_ends(url, SLICE("/anthropic")) ||
        (v != NULL && v->dialect == SPEC_DIALECT_BEDROCK && slice_ends(url, SLICE("/model")))) {
        return SLICE("anthropic");
    }
    return slice_str(v != NULL ? vendor_dialect_name(v->dialect) : "openai");
}

static void mend_vendor_members(struct jsonw *w, const struct vendor *v, yyjson_val *obj)
{
    const char *url = vendor_url(v, json_slice(yyjson_obj_get(obj, "dialect")));
    const struct slice given = json_slice(yyjson_obj_get(obj, "base_url"));
    const struct vendor *at = mend_vendor_at(given);
    yyjson_val *key, *value, *as = yyjson_obj_get(obj, "behaves_as");
    /* A client cannot know the vendor's hosts, so it sends both fields with any address. */
    const bool is_as_redundant =
        at == v && yyjson_obj_get(obj, "vendor") != NULL && vendor_find(json_slice(as)) == v;
    size_t i, n;

    jsonw_obj(w);
    yyjson_obj_foreach(obj, i, n, key, value)
    {
        if (!slice_eq(json_slice(key), SLICE("vendor")) && !(value == as && is_as_redundant)) {
            jsonw_key_slice(w, json_slice(key));
            mend_copy(w, value);
        }
    }
    if (yyjson_obj_get(obj, "dialect") == NULL) {
        /* The path of somebody else's proxy says nothing about its dialect. */
        jsonw_kslice(w, "dialect", mend_dialect_at(v, at == v || as != NULL ? given : SLICE("")));
    }
    if (yyjson_obj_get(obj, "base_url") == NULL && url != NULL) {
        jsonw_kstr(w, "base_url", url);
    }
    if (yyjson_obj_get(obj, "prices") == NULL && as == NULL && given.n > 0 && at == NULL) {
        jsonw_kstr(w, "prices", v->name);
    }
    jsonw_obj_end(w);
}

/* Returns the vendor that supplies the defaults. An unknown `vendor` stays, and is refused. */
static const struct vendor *mend_vendor_of(yyjson_val *obj)
{
    yyjson_val *named = yyjson_obj_get(obj, "vendor");

    return named != NULL ? vendor_find(slice_trim(json_slice(named)))
                         : vendor_of_setting(json_slice(yyjson_obj_get(obj, "behaves_as")));
}

/* Returns false unless @obj names a vendor that we know. */
static bool mend_vendor(struct jsonw *w, yyjson_val *obj)
{
    const struct vendor *v = mend_vendor_of(obj);

    if (v != NULL) {
        mend_vendor_members(w, v, obj);
    }
    return v != NULL;
}

/* A model that states only limits keeps its listed prices. The stored form says so with a profile.
 * Returns false if @obj has anything else. */
static bool mend_limits(struct jsonw *w, yyjson_val *obj)
{
    yyjson_val *key, *value;
    size_t i, n;

    jsonw_obj(w);
    yyjson_obj_foreach(obj, i, n, key, value)
    {
        if (!yyjson_equals_str(key, "reasoning_bounded") && !yyjson_equals_str(key, MANAGED_BY) &&
            !yyjson_equals_str(key, ANNOTATIONS) && !slice_starts(json_slice(key), SLICE("max_"))) {
            return false;
        }
        jsonw_key_slice(w, json_slice(key));
        mend_copy(w, value);
    }
    jsonw_key(w, "profile");
    jsonw_raw(w, SLICE("{}"));
    jsonw_obj_end(w);
    return yyjson_obj_size(obj) > (size_t)(yyjson_obj_get(obj, MANAGED_BY) != NULL) +
                                      (yyjson_obj_get(obj, ANNOTATIONS) != NULL);
}

/* Returns the path of @url if its host is that of Slack's webhooks, or else "". */
static struct slice mend_slack_path(struct slice url)
{
    static const char *const origins[] = {"https://hooks.slack.com", "https://hooks.slack-gov.com"};

    for (size_t i = 0; i < ARRAY_LEN(origins); i++) {
        const struct slice origin = slice_str(origins[i]);

        if (url.n > origin.n && slice_ieq(slice_of(url.p, origin.n), origin) &&
            url.p[origin.n] == '/') {
            return slice_of(url.p + origin.n, url.n - origin.n);
        }
    }
    return SLICE("");
}

/* Whether @url is that of an incoming webhook, which takes only Slack's own messages. */
static bool mend_is_slack_webhook(struct slice url)
{
    return slice_starts(mend_slack_path(url), SLICE("/services/"));
}

/* Whether @obj is for Microsoft Teams: it says so, or has the signed URL of a workflow. */
static bool mend_is_teams(yyjson_val *obj)
{
    const struct slice url = json_slice(yyjson_obj_get(obj, "url"));
    const struct slice format = slice_trim(json_slice(yyjson_obj_get(obj, "format")));

    return format.n > 0 ? slice_ieq(format, SLICE("teams"))
                        : slice_glob(SLICE("*/triggers/manual/paths/invoke*sig=*"), url);
}

/* Returns the Slack or Teams URL that @obj has in `url` or in `secret`, or "". */
static struct slice mend_slack_url(yyjson_val *obj)
{
    yyjson_val *given = yyjson_obj_get(obj, "secret");
    const struct slice secret =
        slice_trim(json_slice(yyjson_is_obj(given) ? yyjson_obj_get(given, "value") : given));
    const struct slice url = slice_trim(json_slice(yyjson_obj_get(obj, "url")));
    const struct slice format = slice_trim(json_slice(yyjson_obj_get(obj, "format")));
    const bool secret_is_url = slice_search(secret, SLICE("://")) < secret.n;
    const struct slice pasted = url.n == 0 && secret_is_url ? secret : url;

    if (mend_is_slack_webhook(url) && (format.n == 0 || slice_ieq(format, SLICE("json")))) {
        return url; /* Such a file has always been accepted, although Slack refuses JSON events. */
    }
    if (secret_is_url && !slice_eq(secret, pasted)) {
        return SLICE(""); /* Either may be meant. */
    }
    if (mend_is_teams(obj)) {
        return pasted;
    }
    if (format.n > 0) {
        return slice_ieq(format, SLICE("slack")) ? pasted : SLICE("");
    }
    /* A Slack workflow can also take the signed JSON of an event. */
    return mend_is_slack_webhook(pasted) ||
                   (mend_slack_path(pasted).n > 0 && (secret.n == 0 || secret_is_url))
               ? pasted
               : SLICE("");
}

/* Such a URL is a credential, so it becomes the secret, which is encrypted and never shown. */
static bool mend_slack(struct jsonw *w, yyjson_val *obj)
{
    const struct slice url = mend_slack_url(obj);
    yyjson_val *key, *value;
    size_t i, n;

    jsonw_obj(w);
    yyjson_obj_foreach(obj, i, n, key, value)
    {
        if (!yyjson_equals_str(key, "url") && !yyjson_equals_str(key, "secret") &&
            !yyjson_equals_str(key, "format")) {
            jsonw_key_slice(w, json_slice(key));
            mend_copy(w, value);
        }
    }
    jsonw_kstr(w, "format", mend_is_teams(obj) ? "teams" : "slack");
    jsonw_key(w, "secret");
    jsonw_obj(w);
    jsonw_kslice(w, "value", url);
    jsonw_obj_end(w);
    jsonw_obj_end(w);
    return url.n > 0;
}

/* Returns false unless @obj has an empty `match`, and needs none. */
static bool mend_match(struct jsonw *w, yyjson_val *obj)
{
    yyjson_val *key, *value, *match = yyjson_obj_get(obj, "match");
    size_t i, n;

    if (!yyjson_is_obj(match) || yyjson_obj_size(match) > 0 ||
        !(yyjson_equals_str(yyjson_obj_get(obj, "each"), "team") ||
          yyjson_is_true(yyjson_obj_get(obj, "pool")))) {
        return false;
    }
    jsonw_obj(w);
    yyjson_obj_foreach(obj, i, n, key, value)
    {
        if (value != match) {
            jsonw_key_slice(w, json_slice(key));
            mend_copy(w, value);
        }
    }
    jsonw_obj_end(w);
    return true;
}

bool mend_day_start(struct slice text, struct slice zone, int64_t *ret_ms)
{
    char date[sizeof "2026-12-31"], name[TZ_NAME_BYTES_MAX + 1];
    struct errmsg ignored;
    struct arena arena;
    struct tz tz;
    int64_t ms;
    bool is_known;

    if (!slice_copy_str(text, date, sizeof date) || civil_parse(date, &ms) != 0 ||
        !tz_find(zone, name)) {
        return false;
    }
    arena_init(&arena, NULL);
    is_known = tz_load(slice_str(name), &arena, &tz, &ignored) == 0;
    if (is_known) {
        *ret_ms = 1000 * tz_from_local_s(&tz, ms / 1000);
    }
    arena_deinit(&arena);
    return is_known;
}

/* @terms is a budget or one of its exceptions. */
static void mend_grants(yyjson_mut_doc *doc, yyjson_mut_val *terms, struct slice zone)
{
    static const char *const ends[] = {"from", "until"};
    char utc[CIVIL_TEXT_BYTES];
    yyjson_mut_val *grant;
    size_t i, n;
    int64_t ms;

    yyjson_mut_arr_foreach(yyjson_mut_obj_get(terms, "grants"), i, n, grant)
    {
        for (size_t k = 0; k < ARRAY_LEN(ends); k++) {
            yyjson_mut_val *v = yyjson_mut_obj_get(grant, ends[k]);

            if (yyjson_mut_is_str(v) &&
                mend_day_start(slice_trim(slice_str(yyjson_mut_get_str(v))), zone, &ms)) {
                civil_text(ms, utc);
                (void)yyjson_mut_set_str(v, yyjson_mut_get_str(yyjson_mut_strcpy(doc, utc)));
            }
        }
    }
}

/* The dates of grants are in the window's time zone. Replicas have no zones in common, so they get
 * times. */
static bool mend_budget(struct jsonw *w, yyjson_val *obj)
{
    const struct slice zone =
        slice_trim(json_slice(yyjson_obj_get(yyjson_obj_get(obj, "window"), "tz")));
    yyjson_mut_val *spec, *team, *exception;
    yyjson_mut_doc *edited;
    yyjson_doc *dated;
    size_t i, n;

    if (zone.n == 0 || slice_ieq(zone, SLICE("utc"))) {
        return mend_match(w, obj);
    }
    edited = yyjson_mut_doc_new(NULL);
    spec = yyjson_val_mut_copy(edited, obj);
    mend_grants(edited, spec, zone);
    yyjson_mut_obj_foreach(yyjson_mut_obj_get(spec, "exceptions"), i, n, team, exception)
    {
        mend_grants(edited, exception, zone);
    }
    dated = yyjson_mut_val_imut_copy(spec, NULL);
    if (!mend_match(w, yyjson_doc_get_root(dated))) {
        mend_copy(w, yyjson_doc_get_root(dated));
    }
    yyjson_doc_free(dated);
    yyjson_mut_doc_free(edited);
    return true;
}

/* Writes the members that others stand for. Returns false if @json needs none. */
static bool mend_complete(enum kind kind, struct slice json, struct buf *out)
{
    static bool (*const completers[KIND_N_])(struct jsonw *w,
                                             yyjson_val *obj) = {[KIND_PROVIDER] = mend_vendor,
                                                                 [KIND_MODEL] = mend_limits,
                                                                 [KIND_WEBHOOK] = mend_slack,
                                                                 [KIND_BUDGET] = mend_budget,
                                                                 [KIND_LIMIT] = mend_match};
    yyjson_doc *doc;
    struct jsonw w;
    bool changed;

    if (completers[kind] == NULL || json_parse_raw_numbers(json, &doc, NULL) != 0) {
        return false;
    }
    jsonw_init(&w, out);
    changed = completers[kind](&w, yyjson_doc_get_root(doc));
    yyjson_doc_free(doc);
    return changed;
}

void mend_resource(enum kind kind, struct slice json, struct buf *out)
{
    struct buf whole;

    buf_init(&whole, out->cap);
    if (mend_complete(kind, json, &whole)) {
        json = buf_slice(&whole);
    }
    mend_json(kind_table(kind), json, out);
    buf_deinit(&whole);
}

/* For which requests a target of a route is. */
#ifndef BASE_SPEC_ROUTING_WHEN_H_
#define BASE_SPEC_ROUTING_WHEN_H_

#include "base/spec/pairs.h"

struct spec_when {
    bool is_said; /* Else it is for all. */
    /* Patterns; "" any. model: what the client asked for. */
    struct slice team, key, user, model;
    struct spec_kv *tags; /* Names and patterns. */
    size_t n_tags;
    int64_t prompt_above, prompt_below; /* Tokens; 0: any. */
    enum when_need { WHEN_ANY, WHEN_YES, WHEN_NO } tools, media;
    int from_min, until_min; /* Of the day, by the clock of @tz; equal: any. */
    unsigned days;           /* Bits from Monday on; 0: any. */
    struct slice tz;
};
bool when_read_hours(struct slice text, struct spec_when *ret); /* "08:00-18:00" */
bool when_read_days(struct slice text, unsigned *ret);          /* "mon-fri", "sat,sun" */

#ifdef SPEC_TABLES
static void when_tags(struct field_reader *r, const struct field_at *at, const struct field *f,
                      yyjson_val *v, void *to)
{
    struct spec_when *w = to;

    (void)f;
    pairs_tags(r, at, v, &w->tags, &w->n_tags);
}

static void when_need(struct field_reader *r, const struct field_at *at, const struct field *f,
                      yyjson_val *v, void *to)
{
    enum when_need *need = (void *)((char *)to + f->at);
    bool yes = false;

    field_value(r, at, f, v, &yes);
    *need = yes ? WHEN_YES : WHEN_NO;
}

static void when_hours(struct field_reader *r, const struct field_at *at, const struct field *f,
                       yyjson_val *v, void *to)
{
    if (!when_read_hours(json_slice(v), to)) {
        field_refuse(r, at, f, v);
    }
}

static void when_days(struct field_reader *r, const struct field_at *at, const struct field *f,
                      yyjson_val *v, void *to)
{
    struct spec_when *w = to;

    if (!when_read_days(json_slice(v), &w->days)) {
        field_refuse(r, at, f, v);
    }
}

static void when_check(struct field_reader *r, const struct field_at *at, yyjson_val *obj, void *to)
{
    struct field_at below = {at, "prompt_below", 0};
    struct spec_when *w = to;

    w->is_said = yyjson_obj_size(obj) > 0;
    if (w->prompt_below > 0 && w->prompt_above >= w->prompt_below) {
        field_fail(r, &below, "no prompt can be both above %lld and below %lld tokens",
                   (long long)w->prompt_above, (long long)w->prompt_below);
    }
}

#define WHEN_TEXT(name, member, text) \
    {name, FIELD_TEXT, FIELD_FILLED, FIELD_AT(spec_when, member), NAME_BYTES_MAX, .doc = text}

static const struct field when_rows[] = {
    WHEN_TEXT("team", team, "Matches the key's team, by name or by a pattern such as research-*."),
    WHEN_TEXT("key", key, "Matches the key's public id. It may be a pattern."),
    WHEN_TEXT("user", user, "Matches the user, by name or by a pattern such as *@corp.example."),
    WHEN_TEXT("model", model,
              "Matches the model name that the client requested. It may be a pattern."),
    {"tag.<k>", FIELD_TAGS, .read = when_tags, .values = "a text",
     .doc = "Matches the value of tag <k> that is pinned to the key, or else returned by a "
            "classifier, or else sent in the x-quorate-metadata header. It may be a pattern."},
    {"prompt_above", FIELD_COUNT, FIELD_AT(spec_when, prompt_above), INT32_MAX, .unit = "tokens",
     .doc = "Matches prompts with more tokens than this, estimated at four bytes per token."},
    {"prompt_below", FIELD_COUNT, FIELD_AT(spec_when, prompt_below), INT32_MAX, .unit = "tokens",
     .doc = "Matches prompts with fewer tokens than this."},
    {"tools", FIELD_BOOL, .read = when_need, FIELD_AT(spec_when, tools),
     .doc = "Matches requests with (true) or without (false) tools."},
    {"media", FIELD_BOOL, .read = when_need, FIELD_AT(spec_when, media),
     .doc = "Matches requests with (true) or without (false) images, audio or documents."},
    {"hours", FIELD_TEXT, .read = when_hours, .values = "a time of the day such as 08:00-18:00",
     .doc = "Matches requests during this time of day."},
    {"days", FIELD_TEXT, .read = when_days, .values = "days such as mon-fri or sat,sun",
     .doc = "Matches requests on these days of the week."},
    {"tz", FIELD_ZONE, FIELD_AT(spec_when, tz), .otherwise = "UTC",
     .doc = "The time zone of hours and days."},
};
static const struct field_table when_table = {
    .doc = "Selects the requests that a target serves. All conditions must match.",
    FIELD_ROWS(when_rows),
    .check = when_check};
#endif

#endif /* BASE_SPEC_ROUTING_WHEN_H_ */

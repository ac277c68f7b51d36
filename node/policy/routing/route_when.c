/* Evaluates a target's `when` conditions and the labels that a request requires. */
#include "base/tz.h"
#include "node/gov/view/view_labels.h"
#include "node/policy/routing/route_i.h"

static bool route_when_is_user(struct slice pattern, const struct view_facts *f)
{
    bool found = slice_glob(pattern, f->user);

    for (size_t i = 0; i < f->n_aliases && !found; i++) {
        found = slice_glob(pattern, f->aliases[i]);
    }
    return found;
}

#define WHEN_TOKEN_BYTES 4

static bool when_tag(const struct view_facts *f, const struct spec_kv *wanted)
{
    for (size_t i = 0; i < f->n_tags; i++) {
        if (slice_eq(f->tags[i].key, wanted->key)) {
            return slice_glob(wanted->value, f->tags[i].value);
        }
    }
    return false;
}

static bool when_need_met(enum when_need need, bool has)
{
    return need == WHEN_ANY || (need == WHEN_YES) == has;
}

/* Checks the hours in the target's time zone, and sets @ret_day to whether the weekday matches. */
static bool when_now(const struct spec_when *w, const struct tz *zone, int64_t unix_s,
                     bool *ret_day)
{
    int64_t local_s = unix_s + (zone != NULL ? tz_offset_s(zone, unix_s) : 0);
    int minute = (int)(local_s % 86400 / 60);
    int weekday = (int)((local_s / 86400 + 3) % 7); /* 1970-01-01 was a Thursday. */
    bool wraps = w->from_min > w->until_min;        /* The range crosses midnight. */

    *ret_day = w->days == 0 || (w->days >> weekday & 1) != 0;
    return w->from_min == w->until_min || (wraps ? minute >= w->from_min || minute < w->until_min
                                                 : minute >= w->from_min && minute < w->until_min);
}

const char *route_when(const struct route_request *q, const struct view_target *t)
{
    const struct spec_when *w = &t->spec->when;
    int64_t prompt = (int64_t)(q->chat->body_bytes / WHEN_TOKEN_BYTES);
    bool day;

    if (!w->is_said) {
        return NULL;
    }
    if (w->team.n > 0 && !slice_glob(w->team, q->key->spec.team)) {
        return "when.team";
    }
    if (w->key.n > 0 && !slice_glob(w->key, q->key->id)) {
        return "when.key";
    }
    if (w->user.n > 0 && !route_when_is_user(w->user, q->facts)) {
        return "when.user";
    }
    if (w->model.n > 0 && !slice_glob(w->model, q->facts->asked)) {
        return "when.model";
    }
    for (size_t i = 0; i < w->n_tags; i++) {
        if (!when_tag(q->facts, &w->tags[i])) {
            return "when.tag";
        }
    }
    if (w->prompt_above > 0 && prompt <= w->prompt_above) {
        return "when.prompt_above";
    }
    if (w->prompt_below > 0 && prompt >= w->prompt_below) {
        return "when.prompt_below";
    }
    if (!when_need_met(w->tools, q->chat->n_tools > 0)) {
        return "when.tools";
    }
    if (!when_need_met(w->media, q->chat->media)) {
        return "when.media";
    }
    if (!when_now(w, t->zone, q->wall_ms / 1000, &day)) {
        return "when.hours";
    }
    return day ? NULL : "when.days";
}

struct slice route_missing_label(const struct route_walk *w, const struct view_provider *p,
                                 const struct spec_target *t)
{
    struct slice missing = SLICE("");

    for (size_t i = 0; i < w->n_wanted && missing.n == 0; i++) {
        missing = view_labels_lacking(w->wanted[i], &p->spec, t);
    }
    return missing;
}

#include "client/reconcile/corrections.h"

#include "base/buf.h"
#include "base/wording/correction_note.h"

#define CORRECTIONS_KEY_BYTES 4096

enum corrections_detail { CORRECTIONS_BY_LINE, CORRECTIONS_BY_CAUSE, CORRECTIONS_BY_TEAM };

struct corrections {
    struct arena *arena;
    enum corrections_detail detail;
    struct strmap merged;
    struct correction *first, **end;
};

static const char *corrections_kind(enum variance_cause cause)
{
    static const char *const kinds[] = {
#define X(id, name, kind) kind,
        VARIANCE_CAUSES(X)
#undef X
    };

    return kinds[cause];
}

/* A team reads the note on its statement, after the title of the correction's kind. So it has
 * neither our prices nor the vendor's ids. */
static const char *corrections_note(const struct corrections *c, const struct variance_line *line,
                                    bool is_shared)
{
    static const char *const notes[] = {
        [VARIANCE_OUTSIDE] = "Found on the invoice",
        [VARIANCE_PRICE] = "As billed",
        [VARIANCE_UNCONFIRMED] = "Interrupted requests, as billed",
        [VARIANCE_PRESUMED] = "Requests during a crash, as billed",
        [VARIANCE_UNREPORTED] = "Priority Tier, as billed",
        [VARIANCE_PENDING] = "Usage that was not billed",
        [VARIANCE_PERIOD] = "Usage in another billing period",
        [VARIANCE_OTHER] = "Other charges of the vendor",
        [VARIANCE_PURCHASE] = "Prepayments, less the use that draws on them",
        [VARIANCE_TAX] = "As on the invoice",
        [VARIANCE_CREDIT] = "As on the invoice",
        [VARIANCE_UNEXPLAINED] = "Unexplained difference",
        [VARIANCE_ROUNDING] = "Fractions of cents",
    };

    return arena_printf(c->arena, "%s%s", notes[line->cause],
                        is_shared ? CORRECTION_NOTE_SHARED : "");
}

static void corrections_add(struct corrections *c, struct correction one)
{
    struct correction *sum;
    struct buf key;

    if (c->detail != CORRECTIONS_BY_LINE) {
        one.model = one.provider = SLICE("");
    }
    if (c->detail == CORRECTIONS_BY_TEAM && billed_category_of(slice_str(one.kind)) == BILLED_USE) {
        one.kind = "other";
        one.note = "All differences to the invoice";
    }
    buf_init(&key, CORRECTIONS_KEY_BYTES);
    buf_printf(&key, "%s\n%s\n%.*s\n%.*s\n%.*s", one.kind, one.note, SLICE_FMT(one.team),
               SLICE_FMT(one.provider), SLICE_FMT(one.model));
    sum = strmap_get(&c->merged, buf_slice(&key));
    if (sum != NULL) {
        sum->pusd += one.pusd;
    } else if (one.pusd != 0) {
        *c->end = arena_dup(c->arena, &one, sizeof one);
        (void)strmap_put(&c->merged, buf_slice(&key), *c->end);
        c->end = &(*c->end)->next;
    }
    buf_deinit(&key);
}

static i128 corrections_weigh(const struct variance_share *shares)
{
    i128 weight = 0;

    for (; shares != NULL; shares = shares->next) {
        weight += exact_abs(shares->weight);
    }
    return weight;
}

/* Returns @shares with one entry for each team and provider. */
static struct variance_share *corrections_merge(struct arena *arena,
                                                const struct variance_share *shares)
{
    struct variance_share *merged = NULL;
    struct strmap seen;
    struct buf key;

    strmap_init(&seen);
    buf_init(&key, CORRECTIONS_KEY_BYTES);
    for (; shares != NULL; shares = shares->next) {
        struct variance_share *sum;

        buf_clear(&key);
        buf_printf(&key, "%.*s\n%.*s", SLICE_FMT(shares->team), SLICE_FMT(shares->provider));
        sum = strmap_get(&seen, buf_slice(&key));
        if (sum == NULL) {
            sum = arena_dup(arena,
                            &(struct variance_share){merged, shares->team, shares->provider, 0},
                            sizeof *sum);
            (void)strmap_put(&seen, buf_slice(&key), sum);
            merged = sum;
        }
        sum->weight += shares->weight;
    }
    buf_deinit(&key);
    strmap_deinit(&seen);
    return merged;
}

/* Each share gets its weight as an amount, and a part of what the line has beyond their sum. With
 * weights of one sign that is proportional. Opposite weights, whose sum may be tiny, are not
 * scaled. Each part is the difference of two running totals, so the parts add up exactly. */
static void corrections_add_line(struct corrections *c, const struct variance_line *line,
                                 const struct variance_share *shares, bool is_shared)
{
    const i128 size = corrections_weigh(shares);
    const char *note = corrections_note(c, line, is_shared);
    const struct slice model = slice_starts(line->model, SLICE("(")) ? SLICE("") : line->model;
    i128 beyond = line->pusd, weighed = 0, given = 0;

    for (const struct variance_share *s = shares; s != NULL; s = s->next) {
        beyond -= s->weight;
    }
    for (; shares != NULL; shares = shares->next) {
        i128 due;

        weighed += exact_abs(shares->weight);
        due = exact_scale(beyond, weighed, size);
        corrections_add(c, (struct correction){.kind = corrections_kind(line->cause),
                                               .note = note,
                                               .team = shares->team,
                                               .provider = shares->provider,
                                               .model = model,
                                               .pusd = shares->weight + due - given});
        given = due;
    }
}

/* Returns the largest of @shares alone, or NULL. */
static struct variance_share *corrections_largest(struct arena *arena,
                                                  const struct variance_share *shares)
{
    struct variance_share largest = {.weight = 0};

    for (; shares != NULL; shares = shares->next) {
        largest = shares->weight > largest.weight ? *shares : largest;
    }
    largest.next = NULL;
    return largest.weight > 0 ? arena_dup(arena, &largest, sizeof largest) : NULL;
}

struct correction *corrections_divide(const struct variance *v, struct slice outside_team,
                                      struct arena *arena)
{
    const struct variance_share named = {NULL, outside_team, SLICE(""), 1},
                                nobody = {NULL, SLICE(""), SLICE(""), 1};
    const struct variance_share *everyone = corrections_merge(arena, v->everyone),
                                *largest = corrections_largest(arena, everyone);

    for (enum corrections_detail detail = CORRECTIONS_BY_LINE;; detail++) {
        struct corrections c = {.arena = arena, .detail = detail};
        size_t n;

        c.end = &c.first;
        strmap_init(&c.merged);
        for (size_t i = 0; i < v->n_lines; i++) {
            const struct variance_line *line = v->lines[i];
            const struct variance_share *own = corrections_merge(arena, line->shares);

            if (line->cause == VARIANCE_OUTSIDE && outside_team.n > 0) {
                corrections_add_line(&c, line, &named, false);
            } else if (corrections_weigh(own) != 0) {
                corrections_add_line(&c, line, own, false);
            } else if (line->cause == VARIANCE_ROUNDING && largest != NULL) {
                corrections_add_line(&c, line, largest, false);
            } else if (corrections_weigh(everyone) != 0) {
                corrections_add_line(&c, line, everyone, true);
            } else {
                corrections_add_line(&c, line, &nobody, false);
            }
        }
        n = c.merged.n_live;
        strmap_deinit(&c.merged);
        if (n <= CORRECTIONS_MAX || detail == CORRECTIONS_BY_TEAM) {
            return c.first;
        }
    }
}

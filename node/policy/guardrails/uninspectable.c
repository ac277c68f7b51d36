#include "node/policy/guardrails/uninspectable.h"

#include "node/policy/guardrails/finding.h"

struct uninspectable uninspectable_of(const struct guard_context *c)
{
    struct uninspectable u = {0, false, false};

    for (size_t i = 0; i < c->n_rules; i++) {
        const struct spec_guardrail *g = guard_rules_spec(c->rules[i]);
        if (g->uninspectable_files == SPEC_FILES_BLOCK) {
            u.rules = slice_hash(SLICE(""), u.rules ^ guard_rules_id(c->rules[i])) | 1;
            u.blocks = u.blocks || !g->only_logs;
            u.needs_places = u.needs_places || g->roles != 0 || g->turns != SPEC_TURNS_ALL;
        }
    }
    return u;
}

/* Returns a check that would have read the file, or NULL if the file may pass. A check with
 * `images: require` either reads an image or blocks it. */
static const struct spec_check *uninspectable_check(const struct spec_guardrail *g, unsigned side,
                                                    struct turns_place place, bool is_image)
{
    const bool is_selective =
        side == SPEC_ON_INPUT && (g->roles != 0 || g->turns != SPEC_TURNS_ALL);
    const struct spec_check *found = NULL;

    for (const struct spec_check *c = g->checks; c < g->checks + g->n_checks; c++) {
        if (is_selective && !spec_check_reads(g, c, place.role, place.earlier)) {
            continue;
        }
        if (is_image && c->images == SPEC_IMAGES_REQUIRE && (g->on & side) != 0) {
            return NULL;
        }
        found = c;
    }
    return found;
}

/* An external check reports for itself which images it has not read. */
static bool uninspectable_is_missed(const struct spec_guardrail *g, unsigned side,
                                    struct turns_place place, bool is_image)
{
    for (const struct spec_check *c = g->checks; (g->on & side) != 0 && c < g->checks + g->n_checks;
         c++) {
        if (!is_image || !spec_check_is_outside(c) || c->images == SPEC_IMAGES_SKIP) {
            return uninspectable_check(g, side, place, is_image) != NULL;
        }
    }
    return false;
}

static bool uninspectable_add(struct guard_context *c, size_t i, unsigned side,
                              struct turns_place place, bool is_image)
{
    const struct guard_rules *rules = c->rules[i];
    const struct spec_guardrail *g = guard_rules_spec(rules);
    const struct guard_match m = {.rules = rules,
                                  .check = g->uninspectable_files == SPEC_FILES_BLOCK
                                               ? uninspectable_check(g, side, place, is_image)
                                               : NULL,
                                  .action = g->only_logs ? SPEC_GUARD_LOG : SPEC_GUARD_BLOCK,
                                  .side = side,
                                  .what = is_image ? "an image that cannot be inspected"
                                                   : "a file that cannot be inspected"};

    if ((m.check == NULL || g->only_logs) && uninspectable_is_missed(g, side, place, is_image)) {
        c->passed_files |= 1u << i;
    }
    return m.check == NULL || finding_add(c, &m);
}

bool uninspectable_report(struct guard_context *c, struct turns_place place, bool is_image)
{
    for (size_t i = 0; i < c->n_rules; i++) {
        if (!uninspectable_add(c, i, SPEC_ON_INPUT, place, is_image)) {
            return false;
        }
    }
    return true;
}

bool uninspectable_report_data(struct guard_context *c, unsigned side, bool is_image)
{
    const struct turns_place place = {.role = SPEC_ROLE_USER};

    for (size_t i = 0; i < c->n_rules; i++) {
        if ((guard_rules_spec(c->rules[i])->on & side) != 0 &&
            !uninspectable_add(c, i, side, place, is_image)) {
            return false;
        }
    }
    return true;
}

bool uninspectable_misses_prompt(const struct spec_guardrail *g)
{
    const struct turns_place place = {.role = SPEC_ROLE_USER};

    return (g->on & SPEC_ON_INPUT) != 0 &&
           uninspectable_check(g, SPEC_ON_INPUT, place, false) != NULL;
}

/* A host's additions are removed one by one, and a pattern may fit the name at any stage:
 *
 *   global.anthropic.claude-opus-4-5-20251101-v1:0
 *          anthropic.claude-opus-4-5-20251101-v1:0
 *                    claude-opus-4-5-20251101
 *                    claude-opus-4-5, or claude-opus-4.5
 *
 * A pattern's own dots and hyphens stay, or gpt-4.1* would cover gpt-4-1106-preview. */
#include "node/gov/view/models/view_identity.h"
#include "base/prices/catalogue.h"

#include <ctype.h>
#include <string.h>

#include "base/check.h"
#include "base/text/split.h"
#include "node/gov/view/models/view_names.h"
#include "node/gov/view/models/view_profile.h"
#include "node/gov/view/view_i.h"

#define IDENTITY_STAGES 8
/* Each stage has two spellings of versions, for the host's name and for `same_as`. */
#define IDENTITY_NAMES_MAX (IDENTITY_STAGES * 2 * 2)

struct identity_name {
    char text[CHAT_MODEL_BYTES_MAX + 1];
    size_t n;
};
struct identity {
    struct identity_name names[IDENTITY_NAMES_MAX];
    size_t n;
};

static struct slice identity_text(const struct identity_name *name)
{
    return slice_of(name->text, name->n);
}

static struct slice identity_after(struct slice s, size_t n)
{
    return slice_of(s.p + n, s.n - n);
}

static void identity_append(struct identity_name *name, struct slice s)
{
    for (size_t i = 0; i < s.n && name->n < sizeof name->text; i++) {
        name->text[name->n++] = (char)tolower((unsigned char)s.p[i]);
    }
}

static struct slice identity_set(struct identity_name *name, struct slice s)
{
    name->n = 0;
    identity_append(name, s);
    return identity_text(name);
}

/* Whether a version such as 4-5, 4.5 or 4p5 has its separator at @i. Sizes and dates have none. */
static bool identity_is_point(struct slice s, size_t i)
{
    return (s.p[i] == '-' || s.p[i] == '.' || s.p[i] == 'p') && i > 1 && i + 1 < s.n &&
           !isdigit((unsigned char)s.p[i - 2]) && isdigit((unsigned char)s.p[i - 1]) &&
           isdigit((unsigned char)s.p[i + 1]) && (i + 2 == s.n || s.p[i + 2] == '-');
}

static void identity_keep(struct identity *id, struct slice name)
{
    for (size_t i = 0; i < id->n; i++) {
        if (slice_eq(identity_text(&id->names[i]), name)) {
            return;
        }
    }
    ASSERT(id->n < IDENTITY_NAMES_MAX);
    (void)identity_set(&id->names[id->n++], name);
}

/* Only Anthropic writes its versions with hyphens. */
static struct slice identity_add(struct identity *id, struct slice name)
{
    struct identity_name other;

    identity_keep(id, name);
    for (size_t i = 0; i < name.n; i++) {
        if (identity_is_point(name, i)) {
            (void)identity_set(&other, name);
            other.text[i] = name.p[i] == '.' && slice_starts(name, SLICE("claude-")) ? '-' : '.';
            identity_keep(id, identity_text(&other));
            break;
        }
    }
    return name;
}

/* Removes words such as "anthropic." and "system.ai.". DeepSeek's is a part of the name. */
static struct slice identity_without_maker(struct slice name)
{
    size_t dot;

    while ((dot = slice_find(name, '.')) + 1 < name.n && dot < slice_find(name, '-') &&
           isalpha((unsigned char)name.p[dot + 1]) && !slice_starts(name, SLICE("deepseek."))) {
        name = identity_after(name, dot + 1);
    }
    return name;
}

/* Returns @name, in @ret, with the beginning that its maker gives it. */
static struct slice identity_respell(struct slice name, struct identity_name *ret)
{
    static const char *const starts[][2] = {
        {"databricks-", ""},   {"anthropic-", ""},         {"openai-", ""},
        {"meta-", ""},         {"deepseek.", "deepseek-"}, {"gpt-35", "gpt-3.5"},
        {"llama-v", "llama-"}, {"llama3", "llama-3"},      {"llama4", "llama-4"}};

    ret->n = 0;
    for (size_t i = 0; i < ARRAY_LEN(starts) && ret->n == 0; i++) {
        if (slice_starts(name, slice_str(starts[i][0]))) {
            identity_append(ret, slice_str(starts[i][1]));
            name = identity_after(name, strlen(starts[i][0]));
        }
    }
    /* Some hosts keep the order of Claude 3 for its successors, as in claude-4.5-sonnet. */
    if (slice_glob(SLICE("claude-?*-?*"), name) && name.p[7] >= '4' && name.p[7] <= '9') {
        const struct slice version = slice_of(name.p + 6, identity_is_point(name, 8) ? 4 : 2);
        size_t n = 0;

        name = identity_after(name, 6 + version.n);
        while (n < name.n && (n == 0 || isalpha((unsigned char)name.p[n]))) {
            n++;
        }
        identity_append(ret, SLICE("claude"));
        identity_append(ret, slice_of(name.p, n));
        identity_append(ret, version);
        name = identity_after(name, n);
    }
    identity_append(ret, name);
    if (slice_find(identity_text(ret), '@') < ret->n) { /* Vertex AI's dates follow an @. */
        ret->text[slice_find(identity_text(ret), '@')] = '-';
    }
    return identity_text(ret);
}

/* Removes a variant such as ":nitro", or a fine-tune's owner. Ollama's ":70b" is another model. */
static struct slice identity_without_tag(struct slice name, bool has_maker)
{
    const size_t colon = slice_find(name, ':');

    if (slice_starts(name, SLICE("ft:"))) {
        return catalogue_family(name);
    }
    return has_maker || (colon + 1 < name.n && isalpha((unsigned char)name.p[colon + 1]))
               ? slice_of(name.p, colon)
               : name;
}

static struct slice identity_without_revision(struct slice name, bool has_maker)
{
    if ((has_maker && slice_glob(SLICE("*-v?"), name)) || slice_glob(SLICE("gpt-oss-*b-?"), name) ||
        slice_glob(SLICE("nova-*-v?"), name) || slice_ends(name, SLICE("-maas")) ||
        slice_glob(SLICE("claude-*-default"), name)) {
        while (name.p[name.n - 1] != '-') {
            name.n--;
        }
        name.n--;
    }
    return name;
}

static void identity_add_stages(struct identity *id, struct slice model)
{
    struct identity_name lower, respelt;
    struct slice name = identity_add(id, identity_set(&lower, model));

    while (slice_find(name, '/') < name.n) { /* A path, an ARN or the maker's account. */
        (void)split_next(&name, '/');
    }
    name = identity_add(id, name);
    name = identity_add(id, profile_bedrock_id(name));
    const struct slice bare = identity_add(id, identity_without_maker(name));
    const bool has_maker = bare.n < name.n || slice_starts(name, SLICE("deepseek."));

    name = identity_add(id, identity_respell(bare, &respelt));
    name = identity_add(id, identity_without_tag(name, has_maker));
    name = identity_add(id, identity_without_revision(name, has_maker));
    (void)identity_add(id, catalogue_family(name));
}

/* An attempt compares one model with many rules, so the latest result is kept. */
static const struct identity *identity_of(const struct view *v, struct slice provider,
                                          struct slice model)
{
    static _Thread_local struct {
        struct identity_name model, same_as;
        struct identity id;
    } last;
    const struct slice same_as = view_same_as(v, provider, model);

    if (!slice_ieq(identity_text(&last.model), model) ||
        !slice_ieq(identity_text(&last.same_as), same_as)) {
        last.id.n = 0;
        identity_add_stages(&last.id, identity_set(&last.model, model));
        if (identity_set(&last.same_as, same_as).n > 0) {
            identity_add_stages(&last.id, same_as);
        }
    }
    return &last.id;
}

static bool identity_fits(const struct view *v, struct slice pattern, struct slice provider,
                          struct slice model)
{
    const struct slice first = slice_of(pattern.p, slice_find(pattern, '/'));
    struct identity_name lower;

    if (first.n < pattern.n && slice_glob(first, provider)) {
        pattern = identity_after(pattern, first.n + 1);
    } else if (first.n < pattern.n && view_provider_find(v, first) != NULL) {
        return false;
    }
    const struct identity *id = identity_of(v, provider, model);

    pattern = identity_set(&lower, pattern);
    for (size_t i = 0; i < id->n; i++) {
        if (slice_glob(pattern, identity_text(&id->names[i]))) {
            return true;
        }
    }
    return false;
}

bool view_matches_identity(const struct view *v, const struct spec_match *m, struct slice provider,
                           struct slice model)
{
    bool fits = false;

    /* A tool has no provider in the view, and no other name. */
    if (model.n == 0 || !match_allows(m->provider, provider) ||
        view_provider_find(v, provider) == NULL) {
        return false;
    }
    for (struct slice rest = m->model; !fits && rest.n > 0;) {
        fits = identity_fits(v, match_next_model(m, &rest), provider, model);
    }
    return fits;
}

bool view_matches_spelling(const struct spec_match *m, struct slice asked, struct slice provider,
                           struct slice model)
{
    char bytes[VIEW_MODEL_NAME_BYTES];

    if (!match_allows(m->provider, provider)) {
        return false;
    }
    if (m->model.n == 0 || match_globs(m, model) || match_globs(m, asked)) {
        return true;
    }
    const struct slice full = view_model_name(bytes, provider, model);

    return match_globs(m, catalogue_undated(model)) || match_globs(m, full) ||
           match_globs(m, catalogue_undated(full));
}

/* A portal's deployment can be called by its id, which must not avoid the rules for its name. */
static bool view_matches_deployment(const struct view *v, const struct spec_match *m,
                                    struct slice asked, struct slice provider)
{
    struct slice rest =
        m->provider.n == 0 && view_provider_is_routed(provider) ? m->model : SLICE("");

    while (rest.n > 0) {
        const struct view_route *group = strmap_get(&v->routes->map, match_next_model(m, &rest));

        for (size_t i = 0; group != NULL && i < group->n; i++) {
            if (group->targets[i].route != NULL && slice_eq(group->targets[i].route->name, asked)) {
                return true;
            }
        }
    }
    return false;
}

bool view_matches_model(const struct view *v, const struct spec_match *m, struct slice asked,
                        struct slice provider, struct slice model)
{
    return view_matches_spelling(m, asked, provider, model) ||
           view_matches_deployment(v, m, asked, provider) ||
           (m->model.n > 0 && view_matches_identity(v, m, provider, model));
}

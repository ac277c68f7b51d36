/* Replaces names that the provider would reject. A replacement depends only on the name, so it is
 * the same in every turn and the provider's prompt cache still hits. */
#include <ctype.h>
#include <stdlib.h>

#include "base/crypto.h"
#include "base/jsonw.h"
#include "node/llm/translate/fit/fit_i.h"

#define ALIAS_BYTES_MAX 64 /* Every provider accepts this length. */
#define ALIAS_HASH      10 /* Hexadecimal digits that keep aliases apart. */

static bool names_is_char(char ch, enum profile_chars chars)
{
    return chars == PROFILE_CHARS_ANY || isalnum((unsigned char)ch) ||
           (chars != PROFILE_CHARS_NINE && (ch == '_' || ch == '-')) ||
           (chars == PROFILE_CHARS_DOTTED && (ch == '.' || ch == ':'));
}

bool fit_is_name(struct slice name, enum profile_chars chars, int64_t max)
{
    for (size_t i = 0; i < name.n && chars != PROFILE_CHARS_ANY; i++) {
        if (!names_is_char(name.p[i], chars)) {
            return false;
        }
    }
    return chars == PROFILE_CHARS_NINE ? name.n == 9 : max == 0 || (int64_t)name.n <= max;
}

struct slice fit_hash(struct arena *a, struct slice text, size_t digits)
{
    char *hex = arena_alloc(a, 2 * SHA256_BYTES + 1);
    uint8_t hash[SHA256_BYTES];

    crypto_sha256(text, hash);
    hex_encode(hash, sizeof hash, hex);
    return slice_of(hex, digits < 2 * SHA256_BYTES ? digits : 2 * SHA256_BYTES);
}

/* Keeps the start and the end of a long name: they usually hold the server and the action. */
static struct slice names_alias(struct arena *a, struct slice name, int64_t max)
{
    size_t room = max > ALIAS_HASH + 2 && max < ALIAS_BYTES_MAX ? (size_t)max : ALIAS_BYTES_MAX;
    char text[ALIAS_BYTES_MAX];
    size_t n = 0, keep;

    if (name.n == 0 || (!isalpha((unsigned char)name.p[0]) && name.p[0] != '_')) {
        text[n++] = '_';
    }
    keep = room - ALIAS_HASH - 1 - n;
    keep = keep < name.n ? keep : name.n;
    for (size_t i = 0; i < keep; i++) {
        char ch = name.p[i < keep / 3 ? i : name.n - keep + i];
        text[n++] = names_is_char(ch, PROFILE_CHARS_WORD) ? ch : '_';
    }
    return slice_str(
        arena_printf(a, "%.*s_%.*s", (int)n, text, SLICE_FMT(fit_hash(a, name, ALIAS_HASH))));
}

/* Returns the provider's name for one of the client's tools. */
static struct slice names_tool(const struct fit *f, struct slice name)
{
    const struct model_profile *p = f->p;
    bool starts_well = f->dialect != DIALECT_GEMINI || name.n == 0 ||
                       isalpha((unsigned char)name.p[0]) || name.p[0] == '_';

    return starts_well && fit_is_name(name, p->tool_name_chars, p->tool_name_max) &&
                   (f->answer == NULL || !slice_eq(name, SLICE(SCHEMA_TOOL)))
               ? name
               : names_alias(f->c->arena, name, p->tool_name_max);
}

static int names_compare(const void *a, const void *b)
{
    const struct translate_alias *x = a, *y = b;

    return slice_cmp(x->provider, y->provider);
}

/* An alias must not be the name of another tool, or its calls would go to the wrong one. */
static int names_check_aliases(struct fit *f)
{
    const struct fit_result *r = f->result;
    size_t n = 0;

    for (const struct conv_tool *t = f->c->tools; t != NULL; t = t->next) {
        n += conv_find_alias(r->aliases, r->n_aliases, t->name) != NULL;
    }
    for (size_t i = 1; i < r->n_aliases; i++) {
        n += names_compare(&r->aliases[i - 1], &r->aliases[i]) == 0;
    }
    return n == r->n_aliases
               ? 0
               : conv_refuse_always(f->c, "tools",
                                    "two tools would have the same name; rename one of them");
}

/* Claude restricts the names of a tool's parameters, but not those of nested properties. */
static bool names_needs_wrapping(const struct fit *f, const struct conv_tool *t)
{
    yyjson_val *key, *v;
    size_t i, n;

    if (t->custom || strcmp(f->p->family, "claude") != 0) {
        return false;
    }
    yyjson_obj_foreach(yyjson_obj_get(t->schema, "properties"), i, n, key, v)
    {
        struct slice name = json_slice(key);
        if (!fit_is_name(name, PROFILE_CHARS_DOTTED, ALIAS_BYTES_MAX) ||
            slice_find(name, ':') < name.n || name.n == 0) {
            return true;
        }
    }
    return false;
}

/* Earlier calls must look like the ones that the model is to make. */
static void names_fit_calls(struct fit *f)
{
    const struct fit_result *r = f->result;

    for (const struct conv_turn *t = f->c->turns; t != NULL; t = t->next) {
        for (struct conv_part *p = t->parts; p != NULL; p = p->next) {
            const struct translate_alias *alias;
            if (p->kind != CONV_CALL) {
                continue;
            }
            p->tool = names_tool(f, p->tool);
            alias = conv_find_alias(r->aliases, r->n_aliases, p->tool);
            if (alias != NULL && alias->wrapped && !p->custom) {
                struct jsonw_object o;
                jsonw_kraw(jsonw_begin(&o), SCHEMA_MEMBER, p->args);
                p->args = jsonw_finish(&o, f->c->arena);
            }
        }
    }
}

static int names_fit_tools(struct fit *f)
{
    struct fit_result *r = f->result;
    struct conv *c = f->c;
    size_t n = 0;

    for (const struct conv_tool *t = c->tools; t != NULL; t = t->next) {
        n++;
    }
    for (struct conv_tool *t = c->tools; t != NULL; t = t->next) {
        struct slice name = t != f->answer && !t->carried ? names_tool(f, t->name) : t->name;
        bool wrapped = names_needs_wrapping(f, t);
        t->schema = wrapped ? schema_wrap(c->arena, t->schema, SCHEMA_MEMBER) : t->schema;
        r->schema_wrapped = r->schema_wrapped || (wrapped && t == f->answer);
        if (name.p == t->name.p && !wrapped) {
            continue;
        }
        if (r->aliases == NULL) {
            r->aliases = arena_alloc(c->kept, n * sizeof *r->aliases);
        }
        r->aliases[r->n_aliases++] = (struct translate_alias){
            arena_slice(c->kept, name), arena_slice(c->kept, t->name), wrapped};
        t->name = name;
    }
    if (c->choice == CONV_CHOICE_ONE && f->answer == NULL) {
        c->choice_name = names_tool(f, c->choice_name);
    }
    if (r->n_aliases > 0) {
        qsort(r->aliases, r->n_aliases, sizeof *r->aliases, names_compare);
    }
    names_fit_calls(f);
    return names_check_aliases(f);
}

/* The ID only tells users apart, so its hash serves as well. */
int fit_user(struct fit *f)
{
    struct conv *c = f->c;
    int64_t max = f->p->user_id_max;

    if (c->user.n > 0 &&
        (f->dialect == DIALECT_GEMINI || f->dialect == DIALECT_BEDROCK || f->to->no_user)) {
        conv_ignore(c, "user");
        c->user = SLICE("");
    }
    /* Anthropic rejects an ID that looks like an email address. */
    if ((max > 0 && (int64_t)c->user.n > max) ||
        (f->dialect == DIALECT_ANTHROPIC && slice_find(c->user, '@') < c->user.n)) {
        c->user = fit_hash(c->arena, c->user, max > 0 ? (size_t)max : SIZE_MAX);
    }
    return 0;
}

int fit_names(struct fit *f)
{
    struct conv *c = f->c;

    if (!fit_is_name(c->schema_name, PROFILE_CHARS_WORD, ALIAS_BYTES_MAX)) {
        c->schema_name = names_alias(c->arena, c->schema_name, ALIAS_BYTES_MAX);
    }
    return f->to->one_way ? 0 : names_fit_tools(f);
}

#include "client/import/differences.h"

#include "base/text/percent.h"
#include "client/terminal.h"
#include "interop/litellm/object.h"

#define DIFFERENCES_TRIAL "import-trial" /* The name of what a dry run pretends to create. */

/* A name has only characters that a shell leaves alone. */
static const char *differences_escape(struct carry *c, struct slice text, const char *keep)
{
    return percent_encode_copy(c->arena, text, keep).p;
}

size_t differences_review(struct carry *c, const struct litellm_source *from)
{
    const struct args *args = &c->cli->args;
    bool is_used[ARGS_ACCEPTED_MAX] = {false};
    size_t n_stopping = 0;
    struct strmap shown;

    strmap_init(&shown);
    for (const struct litellm_difference *d = c->result.differences; d != NULL; d = d->next) {
        const char *path = differences_escape(c, slice_str(d->path), "-._/:");
        const char *name = arena_printf(c->arena, "%s%s%s", path, d->owner.n > 0 ? "@" : "",
                                        differences_escape(c, d->owner, "-._/:@+"));
        bool is_accepted = cli_opt(c->cli, OPT_ALLOW_WIDER) != NULL;

        for (unsigned i = 0; i < args->n_accepted; i++) {
            if (strcmp(args->accepted[i], name) == 0 || strcmp(args->accepted[i], path) == 0) {
                is_accepted = is_used[i] = true;
            }
        }
        n_stopping += !is_accepted && (d->is_wider || !from->is_lenient);
        if (!is_accepted && strmap_put(&shown, slice_str(name), c) == NULL) {
            terminal_eprintf("%s  --accept %s",
                             shown.n_live == 1 ? "To accept these settings:" : "", name);
        }
    }
    if (shown.n_live > 0) {
        terminal_eprintf("\n%s\n", from->is_lenient
                                       ? "warning: from compatibility level 2 on, each of them "
                                         "stops --apply unless it is accepted"
                                       : "At compatibility level 2, each of them stops --apply.");
    }
    for (unsigned i = 0; i < args->n_accepted; i++) {
        if (!is_used[i]) {
            (void)cli_fail(CLI_OK, "warning: --accept %s names no difference", args->accepted[i]);
        }
    }
    if (from->lacks == NULL) {
        terminal_eprintf("No cluster was reached, so the report assumes the built-in prices and "
                         "compatibility level 2.\n");
    }
    strmap_deinit(&shown);
    return n_stopping;
}

static struct jsonw *differences_begin(struct jsonw *w, const char *kind, const char *name)
{
    jsonw_obj(w);
    jsonw_kstr(w, "kind", kind);
    jsonw_kstr(w, "name", name);
    jsonw_kobj(w, "spec");
    return w;
}

/* Writes the members of @spec that decide the price, and ends the resource. */
static void differences_end(struct jsonw *w, yyjson_val *spec)
{
    yyjson_val *key, *v;
    size_t i, n;

    yyjson_obj_foreach(spec, i, n, key, v)
    {
        if (!litellm_matches("api_key identity headers shares annotations", json_slice(key))) {
            jsonw_key_slice(w, json_slice(key));
            jsonw_val(w, v);
        }
    }
    jsonw_obj_end(w);
    jsonw_obj_end(w);
}

/* The cluster knows the price lists and the rules of budgets, and warns of what they lack. A change
 * gets only a few warnings, so each model has a dry run of its own. */
struct slice differences_lacks(void *carry, yyjson_val *provider, struct slice model,
                               yyjson_val *price)
{
    static const char budget[] = "{\"match\":{\"provider\":\"" DIFFERENCES_TRIAL "\"},"
                                 "\"unit\":\"usd\",\"limit\":1000000,\"window\":\"day\"}";
    struct carry *c = carry;
    const size_t mark = owned_mark(c->cli);
    const char *name = arena_printf(c->arena, DIFFERENCES_TRIAL "/%.*s", SLICE_FMT(model));
    struct buf *body = owned_buf(c->cli, CLI_FILE_BYTES_MAX);
    struct slice lacks = SLICE("");
    yyjson_val *reply = NULL;
    struct jsonw w;

    jsonw_init_obj(&w, body);
    jsonw_karr(&w, "resources");
    differences_end(differences_begin(&w, "provider", DIFFERENCES_TRIAL), provider);
    if (price != NULL) {
        differences_end(differences_begin(&w, "model", name), price);
    }
    jsonw_karr(differences_begin(&w, "route", DIFFERENCES_TRIAL), "targets");
    jsonw_str(&w, name);
    jsonw_arr_end(&w);
    differences_end(&w, NULL);
    differences_end(differences_begin(&w, "budget", DIFFERENCES_TRIAL),
                    owned_parse(c->cli, SLICE(budget)));
    jsonw_arr_end(&w);
    jsonw_obj_end(&w);
    if (cli_try(c->cli, "POST", "/admin/v1/apply?dry_run=true", body, &reply) != 200) {
        lacks = SLICE("a price, unless one is listed; the cluster did not say");
    }
    LITELLM_EACH (warning, yyjson_obj_get(reply, "warnings")) {
        const struct slice text = json_slice(warning), verb = SLICE(": set ");
        const size_t from = slice_search(text, verb) + verb.n;

        if (slice_glob(SLICE("*" DIFFERENCES_TRIAL "/* cannot be used under *: set *"), text)) {
            lacks = slice_of(text.p + from, text.n - from);
            lacks.n = slice_search(lacks, SLICE(" in a resource"));
            lacks.n = slice_search(lacks, SLICE(" on the provider"));
            lacks = arena_slice(c->arena, lacks);
        }
    }
    owned_release(c->cli, mark);
    return lacks;
}

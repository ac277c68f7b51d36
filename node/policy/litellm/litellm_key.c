#include "node/policy/litellm/litellm_key.h"

#include <stdio.h>

#include "base/clock.h"
#include "interop/litellm/litellm.h"
#include "node/gov/view/view_permits.h"

static void key_text(struct jsonw *w, const char *name, struct slice text, struct slice otherwise)
{
    if (text.n + otherwise.n > 0) {
        jsonw_kslice(w, name, text.n > 0 ? text : otherwise);
    } else {
        jsonw_kraw(w, name, SLICE("null"));
    }
}

/* A negative amount is null. */
static void key_amount(struct jsonw *w, const char *name, i128 amount, int decimals)
{
    char text[AMOUNT_TEXT_BYTES];

    jsonw_kraw(w, name, slice_str(amount < 0 ? "null" : amount_text(amount, decimals, text)));
}

void litellm_key_write_usd(struct jsonw *w, const char *name, i128 pusd)
{
    key_amount(w, name, pusd, 12);
}

void litellm_key_write_time(struct jsonw *w, const char *name, int64_t at_ms)
{
    char text[CIVIL_TEXT_BYTES] = "";

    if (at_ms > 0) {
        civil_text(at_ms, text);
    }
    key_text(w, name, slice_str(text), SLICE(""));
}

bool litellm_key_owns(const struct spec_budget *b)
{
    const struct spec_match *m = &b->match;

    return b->unit == UNIT_USD && m->key.n > 0 &&
           m->user.n + m->session.n + m->provider.n + m->n_tags == 0 &&
           (m->model.n == 0 || slice_eq(m->model, SLICE("*")));
}

void litellm_key_write_budget(struct jsonw *w, const struct litellm_key_budget *b)
{
    static const char *const durations[] = {[WINDOW_ONCE] = "",     [WINDOW_HOUR] = "1h",
                                            [WINDOW_DAY] = "1d",    [WINDOW_WEEK] = "7d",
                                            [WINDOW_MONTH] = "1mo", [WINDOW_QUARTER] = "3mo",
                                            [WINDOW_YEAR] = "12mo", [WINDOW_ROLLING] = ""};
    const enum window_every every = b->spec != NULL ? b->spec->window.every : WINDOW_ONCE;
    char rolling[SLICE_U64_BYTES + 2] = "";

    if (b->spec != NULL) { /* LiteLLM's type has no null here, and 0 would be wrong. */
        key_amount(w, "spend", i128_max(b->spent, 0), 12);
    }
    if (every == WINDOW_ROLLING) {
        (void)snprintf(rolling, sizeof rolling, "%llds",
                       (long long)b->spec->window.rolling_ms / 1000);
    }
    key_amount(w, "max_budget", b->spec != NULL && b->spec->mode == SPEC_MODE_HARD ? b->limit : -1,
               12);
    key_text(w, "budget_duration", slice_str(durations[every]), slice_str(rolling));
    litellm_key_write_time(w, "budget_reset_at", b->resets_at_ms);
}

/* Anyone who may change the key can put any text there. */
static void key_metadata(struct jsonw *w, struct slice text)
{
    yyjson_doc *doc = NULL;
    const bool is_object =
        json_parse_raw_numbers(text, &doc, NULL) == 0 && yyjson_is_obj(yyjson_doc_get_root(doc));

    jsonw_kraw(w, "metadata", is_object ? text : SLICE("{}"));
    yyjson_doc_free(doc);
}

void litellm_key_write(struct jsonw *w, const struct view *v, const struct view_key *k,
                       const struct spec_annotations *notes, struct slice user)
{
    const bool is_imported = annotations_get(notes, LITELLM_ID).n > 0;

    jsonw_kslice(w, "key_name", k->id);
    key_text(w, "key_alias", annotations_get(notes, LITELLM_ALIAS),
             is_imported ? SLICE("") : k->id);
    key_text(w, "user_id", annotations_get(notes, LITELLM_USER), user);
    key_text(w, "team_id", annotations_get(notes, LITELLM_TEAM),
             is_imported ? SLICE("") : k->spec.team);
    jsonw_karr(w, "models"); /* As in LiteLLM, an empty list leaves the choice to the team. */
    for (size_t i = 0; i < k->spec.n_models; i++) {
        jsonw_slice(w, k->spec.models[i]);
    }
    if (k->spec.allows_no_model) {
        jsonw_str(w, LITELLM_NO_MODELS);
    }
    jsonw_arr_end(w);
    litellm_key_write_time(w, "expires", k->spec.expires_ms);
    jsonw_kbool(w, "blocked", k->spec.disabled || k->spec.revoked);
    key_amount(w, "rpm_limit", view_key_rate(v, k, METER_REQUESTS_MINUTE), 0);
    key_amount(w, "tpm_limit", view_key_rate(v, k, METER_TOKENS_MINUTE), 0);
    key_amount(w, "max_parallel_requests", view_key_rate(v, k, METER_CONCURRENCY), 0);
    key_metadata(w, annotations_get(notes, LITELLM_METADATA));
}

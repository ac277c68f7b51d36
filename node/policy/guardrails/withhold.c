#include "node/policy/guardrails/withhold.h"

#include "base/body/body.h"
#include "base/jsonw.h"
#include "node/policy/guardrails/inspect.h"

#define WITHHOLD_BYTES_MAX (512u << 20)

enum withhold_form { WITHHOLD_JSON, WITHHOLD_PLAIN };

const struct guard_rules *withhold_unready(const struct withhold *w)
{
    for (size_t i = 0; i < w->n; i++) {
        if (guard_rules_ready(w->rules[i]) != GUARD_READY) {
            return w->rules[i];
        }
    }
    return NULL;
}

/* The text is checked as a request's document, in which every key, string and number counts. */
static bool withhold_as(struct guard_context *c, enum withhold_form form, struct slice *text,
                        struct arena *a)
{
    struct buf request, edited;
    struct jsonw w;
    char where[64];
    bool ok;

    buf_init(&request, WITHHOLD_BYTES_MAX);
    buf_init(&edited, WITHHOLD_BYTES_MAX);
    jsonw_init_obj(&w, &request);
    jsonw_karr(&w, "documents");
    jsonw_obj(&w);
    jsonw_key(&w, "_");
    (form == WITHHOLD_JSON ? jsonw_raw : jsonw_slice)(&w, *text);
    jsonw_obj_end(&w);
    jsonw_arr_end(&w);
    jsonw_obj_end(&w);
    ok = !request.full && inspect_request(c, buf_slice(&request), &edited, where) == 0 &&
         !edited.full;
    if (ok && edited.n > 0) {
        struct body_iter it;

        body_iter_init(&it, body_get(body_of_text(buf_slice(&edited)), "documents.0"));
        ok = body_next(&it);
        *text = arena_slice(a, form == WITHHOLD_JSON ? body_text(it.value, BODY_WHOLE, c->arena)
                                                     : body_string(it.value, c->arena));
    }
    buf_deinit(&request);
    buf_deinit(&edited);
    return ok;
}

/* A text that only begins with a JSON value must not end the document early. */
static bool withhold_check(struct guard_context *c, struct slice *text, struct arena *a)
{
    const struct body v = body_at_start(*text);

    return (body_type(v) >= BODY_STRING && body_size(v) == slice_trim(*text).n &&
            withhold_as(c, WITHHOLD_JSON, text, a)) ||
           withhold_as(c, WITHHOLD_PLAIN, text, a);
}

bool withhold_text(struct withhold *w, unsigned side, struct slice *text, struct arena *a)
{
    bool ok = text->n == 0 || withhold_unready(w) == NULL;
    struct arena temporary;

    arena_init(&temporary, NULL);
    for (size_t i = 0; ok && text->n > 0 && i < w->n;) {
        struct guard_context c = {.arena = &temporary, .scratch = &w->scratch, .clean = w->clean};

        memcpy(c.key, w->key, sizeof c.key);
        for (; i < w->n && c.n_rules < GUARD_RULES_MAX; i++) {
            struct guard_rules *g = guard_rules_withholding(w->rules[i]);

            if (g != NULL && (guard_rules_spec(w->rules[i])->on & (side | SPEC_ON_INPUT)) != 0) {
                c.rules[c.n_rules++] = g;
            }
        }
        ok = c.n_rules == 0 || withhold_check(&c, text, a);
    }
    arena_deinit(&temporary);
    *text = ok ? *text : SLICE("");
    return ok;
}

void withhold_deinit(struct withhold *w)
{
    if (w->scratch != NULL) {
        guard_rules_scratch_free(w->scratch);
    }
    w->scratch = NULL;
}

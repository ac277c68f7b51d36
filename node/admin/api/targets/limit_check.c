#include "node/admin/api/targets/limit_check.h"

#include <string.h>

#include "base/json.h"

#define LIMIT_CHECK_TOKENS 8

bool limit_check_applies(const struct view_provider *p)
{
    const struct spec_provider *s = &p->spec;

    if (s->dialect != SPEC_DIALECT_OPENAI || p->form != VIEW_FORM_OWN || p->vendor != NULL) {
        return false;
    }
    return (s->has_price && s->input_pusd == 0 && s->output_pusd == 0) ||
           (p->n_passes == 0 && s->n_headers == 0 &&
            (p->biller == NULL || strcmp(p->biller->name, "ollama") == 0));
}

struct slice limit_check_request(const struct view_provider *p, struct slice model, struct arena *a)
{
    struct jsonw_object request;
    struct jsonw *w = jsonw_begin(&request);

    jsonw_kslice(w, "model", model);
    jsonw_kraw(w, "messages",
               SLICE("[{\"role\":\"user\",\"content\":\"Describe the sea in two sentences.\"}]"));
    jsonw_key_slice(w, p->spec.max_tokens_field.n > 0 ? p->spec.max_tokens_field
                                                      : SLICE("max_tokens"));
    jsonw_i64(w, LIMIT_CHECK_TOKENS);
    return jsonw_finish(&request, a);
}

void limit_check_write_result(struct slice model, int status, struct slice body, struct arena *a,
                              struct jsonw *w)
{
    const char *result = "skipped", *detail;
    yyjson_doc *doc = NULL;
    uint64_t tokens;

    (void)json_parse_loose(body, &doc);
    tokens = yyjson_get_uint(yyjson_doc_ptr_get(doc, "/usage/completion_tokens"));
    if (status == 0) {
        detail = "did not respond; if it is still loading, test again";
    } else if ((status == 400 || status == 422) &&
               slice_search(body, SLICE("max_tokens")) < body.n) {
        detail =
            arena_printf(a, "returned %d about max_tokens; try the other max_tokens_field", status);
    } else if (status != 200) {
        detail = arena_printf(a, "returned %d; test a chat model with --full", status);
    } else if (tokens > LIMIT_CHECK_TOKENS) {
        result = "fail";
        detail = arena_printf(a,
                              "wrote %llu tokens with a limit of %d, so it can exceed a hard "
                              "budget; try the other max_tokens_field",
                              (unsigned long long)tokens, LIMIT_CHECK_TOKENS);
    } else if (tokens > 0 &&
               yyjson_equals_str(yyjson_doc_ptr_get(doc, "/choices/0/finish_reason"), "length")) {
        result = "pass";
        detail = "stops at the limit";
    } else {
        detail = tokens > 0 ? "ended before the limit" : "reports no token counts";
    }
    yyjson_doc_free(doc);
    jsonw_obj(w);
    jsonw_kstr(w, "result", result);
    jsonw_kstr(w, "detail", arena_printf(a, "%.*s %s", SLICE_FMT(model), detail));
    jsonw_obj_end(w);
}

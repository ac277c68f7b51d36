#include "node/policy/routing/model_list.h"

#include "base/json.h"
#include "node/llm/dialect/dialect.h"

const char *model_list_target(const struct view_provider *p, struct arena *a)
{
    const struct slice version = p->spec.api_version;
    struct slice base = slice_str(p->url.path);

    switch (p->spec.dialect) {
    case SPEC_DIALECT_GEMINI:
        if (slice_search(base, SLICE("/publishers/")) < base.n) { /* Vertex AI has no list. */
            return NULL;
        }
        base.n -= slice_ends(base, SLICE("/openai")) ? sizeof "/openai" - 1 : 0;
        return arena_printf(a, "%.*s%s/models?pageSize=1000", SLICE_FMT(base),
                            slice_search(base, SLICE("/v1")) < base.n ? "" : "/v1beta");
    case SPEC_DIALECT_ANTHROPIC:
        return p->form == VIEW_FORM_OWN ? arena_join(a, base, SLICE("/v1/models?limit=1000"))
                                        : NULL;
    case SPEC_DIALECT_OPENAI:
        if (p->form == VIEW_FORM_MISTRAL) {
            return NULL;
        }
        if (p->form == VIEW_FORM_COHERE) { /* Its list exists only in v1. */
            return arena_printf(a, "%.*s1/models?page_size=1000", (int)base.n - 1, base.p);
        }
        return arena_printf(a, "%s/models%s%.*s", p->url.path, version.n > 0 ? "?api-version=" : "",
                            SLICE_FMT(version));
    case SPEC_DIALECT_BEDROCK:
    case SPEC_DIALECT_SIM:
        break;
    }
    return NULL;
}

/* Google writes "models/gemini-2.5-flash". At llama.cpp, the same prefix is part of a file name. */
static struct slice model_list_id(yyjson_val *item)
{
    const struct slice id = json_slice(yyjson_obj_get(item, "id")), prefix = SLICE("models/");
    const struct slice name = id.n > 0 ? id : json_slice(yyjson_obj_get(item, "name"));
    const bool is_google =
        id.n == 0 || yyjson_equals_str(yyjson_obj_get(item, "owned_by"), "google");

    return is_google && slice_starts(name, prefix) ? slice_of(name.p + prefix.n, name.n - prefix.n)
                                                   : name;
}

/* Other gateways also list their patterns. */
static bool model_list_is_name(struct slice id)
{
    for (size_t i = 0; i < id.n; i++) {
        if ((unsigned char)id.p[i] < ' ' || id.p[i] == '*') {
            return false;
        }
    }
    return id.n > 0 && id.n < CHAT_MODEL_BYTES_MAX;
}

bool model_list_parse(struct slice body, struct buf *names)
{
    yyjson_doc *doc = NULL;
    yyjson_val *list, *item;
    bool is_list;
    size_t i, n;

    if (json_parse_loose(body, &doc) != 0) {
        return false;
    }
    list = yyjson_doc_get_root(doc);
    /* Ollama's `data` is null while it has no models. */
    is_list = yyjson_equals_str(yyjson_obj_get(list, "object"), "list");
    if (yyjson_is_obj(list)) {
        yyjson_val *data = yyjson_obj_get(list, "data");
        list = data != NULL ? data : yyjson_obj_get(list, "models");
    }
    is_list = is_list || yyjson_is_arr(list);
    yyjson_arr_foreach(list, i, n, item)
    {
        const struct slice id = model_list_id(item);
        if (model_list_is_name(id)) {
            buf_add_slice(names, id);
            buf_add_u8(names, '\n');
        }
    }
    yyjson_doc_free(doc);
    return is_list;
}

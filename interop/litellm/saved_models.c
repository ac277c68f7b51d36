/* Adds the deployments of a saved /model/info to the configuration's model_list. LiteLLM's database
 * has them only in encrypted form. */
#include "base/jsonw.h"
#include "interop/litellm/database_i.h"

/* Whether @list has an item with @text at @path. */
static bool saved_lists(yyjson_val *list, const char *path, struct slice text)
{
    LITELLM_EACH (item, list) {
        if (slice_eq(litellm_text(item, path), text)) {
            return true;
        }
    }
    return false;
}

/* The response mixes LiteLLM's own price list into model_info. Importing that would freeze the
 * prices. Older versions do not say which are the operator's, so a custom URL decides. */
static bool saved_keeps_info(yyjson_val *item, struct slice key)
{
    yyjson_val *own = litellm_at(item, "model_info.pricing_overrides");
    const bool is_priced = own != NULL ? yyjson_arr_size(own) > 0
                                       : litellm_text(item, "litellm_params.api_base").n > 0;

    if (slice_glob(SLICE("*cost*"), key)) {
        return own != NULL ? saved_lists(own, "", key) : is_priced;
    }
    return litellm_matches("id mode base_model access_groups team_id blocked guardrails policies "
                           "access_windows ptu_*",
                           key) ||
           saved_lists(own, "", key) || (is_priced && slice_glob(SLICE("max_*put_tokens"), key));
}

/* The response shows secrets as stars. yyjson stores all that is in @v directly after it. */
static bool saved_is_masked(yyjson_val *v)
{
    for (yyjson_val *end = unsafe_yyjson_get_next(v); v < end; v++) {
        if (slice_search(json_slice(v), SLICE("***")) < json_slice(v).n) {
            return true;
        }
    }
    return false;
}

static void saved_write(struct litellm *l, struct jsonw *w, yyjson_val *item)
{
    const struct slice name = litellm_text(item, "model_name");
    yyjson_val *key, *v;
    size_t i, n;

    jsonw_obj(w);
    jsonw_kslice(w, "model_name", name);
    jsonw_kobj(w, "litellm_params");
    jsonw_kbool(w, LITELLM_SAVED, true);
    yyjson_obj_foreach(litellm_at(item, "litellm_params"), i, n, key, v)
    {
        if (saved_is_masked(v)) {
            litellm_differs(l, arena_printf(&l->arena, "litellm_params.%s", yyjson_get_str(key)),
                            name, "not imported, because /model/info masks it");
        } else if (!yyjson_equals_str(key, LITELLM_SAVED)) {
            jsonw_key_slice(w, json_slice(key));
            jsonw_val(w, v);
        }
    }
    jsonw_obj_end(w);
    jsonw_kobj(w, "model_info");
    yyjson_obj_foreach(litellm_at(item, "model_info"), i, n, key, v)
    {
        if (saved_keeps_info(item, json_slice(key))) {
            jsonw_key_slice(w, json_slice(key));
            jsonw_val(w, v);
        }
    }
    jsonw_obj_end(w);
    jsonw_obj_end(w);
}

/* The response also repeats the configuration's deployments, under their aliases too, and expands
 * their patterns. They are needed only if the file that is imported lists none. */
static bool saved_is_new(yyjson_val *config, yyjson_val *item)
{
    const struct slice name = litellm_text(item, "model_name");
    yyjson_val *aliases = litellm_at(config, "router_settings.model_group_alias");

    return yyjson_obj_getn(aliases, name.p, name.n) == NULL &&
           (yyjson_is_true(litellm_at(item, "model_info.db_model")) ||
            yyjson_arr_size(litellm_at(config, "model_list")) == 0);
}

static struct slice saved_merge(struct litellm *l, yyjson_val *config, yyjson_val *saved)
{
    yyjson_val *listed = litellm_at(config, "model_list"), *key, *v;
    struct jsonw_object o;
    struct jsonw *w = jsonw_begin(&o);
    size_t i, n;

    yyjson_obj_foreach(config, i, n, key, v)
    {
        if (v != listed) {
            jsonw_key_slice(w, json_slice(key));
            jsonw_val(w, v);
        }
    }
    jsonw_karr(w, "model_list");
    yyjson_arr_foreach(listed, i, n, v)
    {
        jsonw_val(w, v);
    }
    yyjson_arr_foreach(saved, i, n, v)
    {
        if (saved_is_new(config, v)) {
            saved_write(l, w, v);
        }
    }
    jsonw_arr_end(w);
    return jsonw_finish(&o, &l->arena);
}

int litellm_with_saved_models(struct litellm *l, struct slice *config, struct errmsg *err)
{
    yyjson_doc *own = NULL, *saved = NULL;
    yyjson_val *list;
    int rv;

    if (l->from->model_info.n == 0) {
        return 0;
    }
    (void)json_parse_raw_numbers(l->from->model_info, &saved, err);
    list = litellm_at(yyjson_doc_get_root(saved), "data");
    if (!yyjson_is_arr(list) ||
        (yyjson_arr_size(list) > 0 &&
         litellm_at(yyjson_arr_get_first(list), "litellm_params") == NULL)) {
        errmsg_set(err, "the saved models are not a complete response of /model/info; request it "
                        "with the master key");
        rv = Q_EINVAL;
    } else {
        rv = json_parse_raw_numbers(*config, &own, err);
    }
    if (rv == 0) {
        *config = saved_merge(l, yyjson_doc_get_root(own), list);
    }
    yyjson_doc_free(own);
    yyjson_doc_free(saved);
    return rv;
}

void litellm_report_unsaved_models(struct litellm *l)
{
    yyjson_val *rows = litellm_at(l->tables, "LiteLLM_ProxyModelTable");

    if (rows != NULL || l->from->model_info.n > 0) {
        (void)litellm_take(l, litellm_at(l->config, "general_settings.store_model_in_db"));
    }
    LITELLM_EACH (row, rows) {
        if (!saved_lists(litellm_at(l->config, "model_list"), "model_info.id",
                         litellm_text(row, "model_id"))) {
            litellm_narrower(l, "model_name %.*s: it is only in the database; " LITELLM_SAVE_MODELS,
                             SLICE_FMT(litellm_text(row, "model_name")));
        }
    }
}

/* LiteLLM's routes under /key. */
#include "node/admin/api/adapter/adapter.h"

#define KEY_ROUTES_NOT_FOUND "Key not found in database."

/* Describes the key that call.adapter->id names. Only /key/info nests the description. */
static void key_routes_respond(struct call *c)
{
    const bool is_nested = c->input.row->handler == adapter_key_info;
    struct jsonw *w = &c->adapter->w;
    struct adapter_object key;

    if (!adapter_find_key(c, c->adapter->id, &key)) {
        call_error(c, 404, "not_found", KEY_ROUTES_NOT_FOUND);
        return;
    }
    jsonw_obj(w);
    jsonw_kslice(w, "key", c->adapter->id);
    jsonw_kslice(w, "token_id", key.id);
    if (is_nested) {
        jsonw_kobj(w, "info");
    }
    adapter_write_key(c, w, &key);
    while (w->depth > 0) {
        jsonw_obj_end(w);
    }
    call_answer(c, 200);
}

void adapter_key_info(struct call *c)
{
    c->adapter->id = call_param(c, "key");
    key_routes_respond(c);
}

void adapter_key_generate(struct call *c)
{
    adapter_new_key(c, "sk-", defaults_for_key(c, c->input.body));
    c->adapter->id = slice_str(c->key_text);
    adapter_commit(c, key_routes_respond);
}

static bool key_routes_find(struct call *c, struct adapter_object *ret)
{
    const struct slice text = call_member(c, "key");

    *ret = (struct adapter_object){0};
    if (text.n > 0 ? !adapter_find_key(c, text, ret)
                   : !adapter_next_key(c, LITELLM_ALIAS, call_member(c, "key_alias"), ret)) {
        call_error(c, 404, "not_found", KEY_ROUTES_NOT_FOUND);
        return false;
    }
    c->adapter->id = text.n > 0 ? text : ret->id;
    return true;
}

void adapter_key_update(struct call *c)
{
    struct adapter_object key;

    if (key_routes_find(c, &key)) {
        adapter_update_key(c, &key, c->input.body);
        adapter_commit(c, key_routes_respond);
    }
}

void adapter_key_block(struct call *c)
{
    struct adapter_object key;

    if (key_routes_find(c, &key)) {
        adapter_set(c, &key, "disabled",
                    slice_ends(c->path, SLICE("/block")) ? adapter_parse(c, SLICE("true")) : NULL);
        adapter_commit(c, key_routes_respond);
    }
}

static void key_routes_on_deleted(struct call *c)
{
    buf_add_slice(&c->out, c->adapter->id);
    call_answer(c, 200);
}

void adapter_key_delete(struct call *c)
{
    const bool by_alias = yyjson_arr_size(litellm_at(c->input.body, "keys")) == 0;
    yyjson_val *list = litellm_at(c->input.body, by_alias ? "key_aliases" : "keys");
    struct jsonw_object response;

    if (yyjson_arr_size(list) == 0 || yyjson_arr_size(list) > 1000 ||
        (!by_alias && yyjson_arr_size(litellm_at(c->input.body, "key_aliases")) > 0)) {
        call_error(c, 400, "invalid_request",
                   "Expected either keys or key_aliases, with 1 to 1000 entries.");
        return;
    }
    jsonw_karr(jsonw_begin(&response), "deleted_keys");
    LITELLM_EACH (item, list) {
        struct adapter_object key = {0};

        if (!adapter_goes_on(c)) {
            break;
        }
        if (by_alias ? adapter_next_key(c, LITELLM_ALIAS, json_slice(item), &key)
                     : adapter_find_key(c, json_slice(item), &key)) {
            adapter_delete_key(c, &key);
            jsonw_val(&response.w, item);
        }
    }
    jsonw_arr_end(&response.w);
    c->adapter->id = jsonw_finish(&response, &c->arena);
    if (c->change.n_ops == 0) {
        adapter_fail(c, 404, "No keys found.");
    }
    adapter_commit(c, key_routes_on_deleted);
}

/* --- the list --- */

/* The most selective one comes first. */
static const char *const key_routes_filters[][2] = {{"key_hash", LITELLM_ID},
                                                    {"key_alias", LITELLM_ALIAS},
                                                    {"user_id", LITELLM_USER},
                                                    {"team_id", LITELLM_TEAM}};

struct key_routes_list {
    struct listing listing;
    struct adapter_page page;
    const char *const *index;
    struct adapter_object at;
    struct arena arena; /* Holds `at`. */
};

static void key_routes_list_one(struct call *c, struct key_routes_list *l)
{
    bool fits = !yyjson_is_true(litellm_at(l->at.spec, "revoked")) &&
                !slice_starts(l->at.id, SLICE("master/"));

    for (size_t i = 0; i < ARRAY_LEN(key_routes_filters); i++) {
        const struct slice wanted = call_param(c, key_routes_filters[i][0]);

        fits = fits &&
               (wanted.n == 0 || slice_eq(wanted, adapter_note(&l->at, key_routes_filters[i][1])));
    }
    if (!fits || !adapter_page_take(&l->page)) {
        return;
    }
    if (call_flag(c, "return_full_object")) {
        jsonw_obj(&c->adapter->w);
        adapter_write_key(c, &c->adapter->w, &l->at);
        jsonw_obj_end(&c->adapter->w);
    } else {
        jsonw_slice(&c->adapter->w, l->at.id);
    }
}

/* Each step has an arena of its own, so that memory does not grow with the number of keys. */
static bool key_routes_list_step(struct call *c)
{
    struct key_routes_list *l = CONTAINER_OF(c->listing, struct key_routes_list, listing);
    const struct arena lasting = c->arena;
    bool has_more;

    arena_init(&c->arena, NULL);
    has_more = adapter_next(c, KIND_KEY, l->index[1], call_param(c, l->index[0]), &l->at);
    if (has_more) {
        key_routes_list_one(c, l);
    }
    arena_deinit(&l->arena);
    l->arena = c->arena;
    c->arena = lasting;
    return has_more;
}

static void key_routes_list_end(struct call *c)
{
    struct key_routes_list *l = CALL_STATE(c, key_routes_list);
    struct jsonw *w = &c->adapter->w;

    arena_deinit(&l->arena);
    jsonw_arr_end(w);
    jsonw_ku64(w, "total_count", l->page.total);
    jsonw_ku64(w, "current_page", l->page.page);
    jsonw_ku64(w, "total_pages", (l->page.total + l->page.size - 1) / l->page.size);
    jsonw_obj_end(w);
}

void adapter_key_list(struct call *c)
{
    struct key_routes_list *l = CALL_STATE_NEW(c, key_routes_list);

    l->page = (struct adapter_page){call_number(c, "page", 1), call_number(c, "size", 10), 0};
    l->index = key_routes_filters[0];
    for (size_t i = ARRAY_LEN(key_routes_filters); i-- > 0;) {
        l->index = call_param(c, key_routes_filters[i][0]).n > 0 ? key_routes_filters[i] : l->index;
    }
    arena_init(&l->arena, NULL);
    jsonw_obj(&c->adapter->w);
    jsonw_karr(&c->adapter->w, "keys");
    listing_start(c, &l->listing, key_routes_list_step, key_routes_list_end);
}

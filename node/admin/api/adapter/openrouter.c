/* OpenRouter's routes for keys. They are the keys of LiteLLM's routes, with other field names. */
#include "base/clock.h"
#include "node/admin/api/adapter/adapter.h"
#include "node/policy/litellm/openrouter_key.h"
#include "raft/state/quotas/team_since.h"

#define OPENROUTER_PAGE 100
#define OPENROUTER_NAME "openrouter/name" /* Unlike LiteLLM's alias, it need not be unique. */

struct openrouter_item {
    struct adapter_object key;
    struct openrouter_usage usage;
};

struct openrouter_read { /* It selects the keys, and then reads all usage once. */
    struct listing listing;
    struct strmap items; /* By the key's name. */
    struct adapter_object at;
    struct arena arena; /* Holds `at` while keys are skipped. */
    uint64_t n_seen;
    struct usage_scan *scan;
    int64_t now_ms;
    bool is_selected;
};

static void openrouter_write(struct call *c, struct jsonw *w, const struct openrouter_item *item)
{
    const struct adapter_object *key = &item->key;
    const struct slice name = adapter_note(key, OPENROUTER_NAME);
    const struct litellm_key_budget budget =
        adapter_budget(c, ADAPTER_FORMAT(c, "key/%.*s", SLICE_FMT(key->id)));

    jsonw_obj(w);
    jsonw_kslice(w, "hash", key->id);
    jsonw_kslice(w, "name", name.n > 0 ? name : adapter_note(key, LITELLM_ALIAS));
    jsonw_kslice(w, "label", key->name);
    jsonw_kslice(w, "workspace_id", adapter_note(key, LITELLM_TEAM));
    jsonw_kbool(w, "disabled", yyjson_is_true(yyjson_obj_get(key->spec, "disabled")));
    jsonw_kslice(w, "created_at", adapter_note(key, ADAPTER_CREATED));
    adapter_write_text(w, "expires_at", json_slice(yyjson_obj_get(key->spec, "expires")));
    litellm_key_write_time(w, "last_used_at", item->usage.last_hour * 3600000ll);
    openrouter_key_write(w, &budget, &item->usage);
    openrouter_key_fill(w, "updated_at external_user", "null");
    openrouter_key_fill(w, "tags", "[]");
    jsonw_obj_end(w);
}

/* On false, the error response has been sent. */
static bool openrouter_find(struct call *c, struct adapter_object *ret)
{
    if (!adapter_find_key(c, c->wanted, ret)) {
        call_error(c, 404, "not_found", "No key has this hash.");
        return false;
    }
    return true;
}

/* --- reading --- */

static bool openrouter_is_listed(struct call *c, const struct adapter_object *key, int64_t now_ms)
{
    const char *expires = yyjson_get_str(yyjson_obj_get(key->spec, "expires"));
    const struct slice team = call_param(c, "workspace_id");
    int64_t ms;

    return !yyjson_is_true(yyjson_obj_get(key->spec, "revoked")) &&
           !slice_starts(key->id, SLICE("master/")) &&
           (team.n == 0 || slice_eq(team, adapter_note(key, LITELLM_TEAM))) &&
           (call_flag(c, "include_disabled") ||
            !yyjson_is_true(yyjson_obj_get(key->spec, "disabled"))) &&
           (call_flag(c, "include_expired") || expires == NULL ||
            civil_parse_any(expires, &ms) != 0 || ms > now_ms);
}

static void openrouter_select(struct call *c, struct openrouter_read *s)
{
    const struct openrouter_item item = {.key = s->at};

    (void)strmap_put(&s->items, s->at.name, arena_dup(&c->arena, &item, sizeof item));
}

/* Each key is read into an arena of its own, so that memory does not grow with the offset. */
static void openrouter_next(struct call *c, struct openrouter_read *s)
{
    const struct arena lasting = c->arena;
    bool is_wanted;

    arena_init(&c->arena, NULL);
    s->is_selected = s->items.n_live == OPENROUTER_PAGE ||
                     !adapter_next(c, KIND_KEY, LITELLM_ID, SLICE(""), &s->at);
    is_wanted = !s->is_selected && openrouter_is_listed(c, &s->at, s->now_ms) &&
                s->n_seen++ >= call_number(c, "offset", 0);
    arena_deinit(&s->arena);
    s->arena = c->arena;
    c->arena = lasting;
    if (is_wanted) {
        (void)adapter_get(c, KIND_KEY, s->at.name, &s->at);
        openrouter_select(c, s);
    }
}

static bool openrouter_step(struct call *c)
{
    struct openrouter_read *s = CALL_STATE(c, openrouter_read);
    struct openrouter_item *item;
    struct usage_row r;

    if (!s->is_selected) {
        openrouter_next(c, s);
        return true;
    }
    if (!usage_scan_next(s->scan, &r)) {
        return false;
    }
    item = strmap_get(&s->items, r.dims.at[USAGE_KEY]);
    if (item != NULL && (c->within.n == 0 || slice_eq(c->within, r.dims.at[USAGE_TEAM]))) {
        openrouter_key_count(&item->usage, &r, s->now_ms);
    }
    return true;
}

static void openrouter_end(struct call *c)
{
    struct openrouter_read *s = CALL_STATE(c, openrouter_read);
    struct jsonw *w = &s->listing.w;
    const struct strmap_entry *e;

    for (size_t i = 0; (e = strmap_next(&s->items, &i)) != NULL;) {
        openrouter_write(c, w, e->value);
    }
    if (c->wanted.n == 0) {
        jsonw_arr_end(w);
    }
    jsonw_obj_end(w);
    strmap_deinit(&s->items);
    arena_deinit(&s->arena);
    usage_scan_free(s->scan);
}

/* Responds with the key in the path, or else with a page of keys. */
void openrouter_get(struct call *c)
{
    struct openrouter_read *s = CALL_STATE_NEW(c, openrouter_read);

    s->is_selected = c->wanted.n > 0;
    if (s->is_selected && !openrouter_find(c, &s->at)) {
        return;
    }
    s->now_ms = clock_cluster_ms(clock_system());
    s->scan =
        usage_scan_new(listing_fsm(c), team_since_hour(listing_fsm(c), c->within, 0), UINT32_MAX);
    strmap_init(&s->items);
    arena_init(&s->arena, NULL);
    jsonw_init_obj(&s->listing.w, &c->out);
    jsonw_key(&s->listing.w, "data");
    if (s->is_selected) {
        openrouter_select(c, s);
    } else {
        jsonw_arr(&s->listing.w);
    }
    listing_start(c, &s->listing, openrouter_step, openrouter_end);
}

/* --- writing --- */

static void openrouter_copy(struct call *c, struct jsonw *w, const char *from, const char *to)
{
    yyjson_val *v = yyjson_obj_get(c->input.body, from);

    if (v != NULL) {
        jsonw_key(w, to);
        jsonw_val(w, v);
    }
}

/* Returns the body with LiteLLM's names. */
static yyjson_val *openrouter_fields(struct call *c)
{
    const struct slice reset = call_member(c, "limit_reset");
    struct jsonw_object o;
    struct jsonw *w = jsonw_begin(&o);

    openrouter_copy(c, w, "limit", "max_budget");
    openrouter_copy(c, w, "disabled", "blocked");
    openrouter_copy(c, w, "workspace_id", "team_id");
    if (c->wanted.n == 0) { /* Only a new key takes it. */
        openrouter_copy(c, w, "expires_at", "expires");
    }
    if (slice_eq(reset, SLICE("daily")) || slice_eq(reset, SLICE("weekly"))) {
        jsonw_kstr(w, "budget_duration", reset.p[0] == 'd' ? "1d" : "7d");
    } else if (yyjson_obj_get(c->input.body, "limit_reset") != NULL) {
        adapter_write_text(w, "budget_duration", slice_str(reset.n > 0 ? "1mo" : ""));
    }
    return adapter_parse(c, jsonw_finish(&o, &c->arena));
}

static void openrouter_created(struct call *c)
{
    struct openrouter_item item = {0};
    struct jsonw w;

    c->wanted = c->adapter->new_key;
    if (openrouter_find(c, &item.key)) {
        jsonw_init_obj(&w, &c->out);
        jsonw_kstr(&w, "key", c->key_text);
        jsonw_key(&w, "data");
        openrouter_write(c, &w, &item);
        jsonw_obj_end(&w);
        call_answer(c, 201);
    }
}

void openrouter_create(struct call *c)
{
    const char *expires = yyjson_get_str(yyjson_obj_get(c->input.body, "expires_at"));
    struct adapter_object key;
    int64_t ms = 0;

    if (expires != NULL && (civil_parse_any(expires, &ms) != 0 || ms <= 0)) {
        adapter_fail(c, 400, "expires_at: expected a time such as 2026-11-24T10:15:00Z.");
    }
    adapter_new_key(c, "sk-or-v1-", defaults_for_key(c, openrouter_fields(c)));
    (void)adapter_find_key(c, c->adapter->new_key, &key);
    adapter_set(c, &key, "client", NULL); /* Its clients are not LiteLLM's. */
    adapter_set_text(c, &key, ANNOTATIONS, OPENROUTER_NAME, call_member(c, "name"));
    if (expires != NULL) {
        adapter_put(c, KIND_KEY, key.name, jsonw_single(&c->arena, "expires", adapter_time(c, ms)));
    }
    adapter_commit(c, openrouter_created);
}

void openrouter_update(struct call *c)
{
    struct adapter_object key;

    if (openrouter_find(c, &key)) {
        adapter_update_key(c, &key, openrouter_fields(c));
        if (call_member(c, "name").n > 0) {
            adapter_set_text(c, &key, ANNOTATIONS, OPENROUTER_NAME, call_member(c, "name"));
        }
        adapter_commit(c, openrouter_get);
    }
}

static void openrouter_deleted(struct call *c)
{
    buf_add_slice(&c->out, SLICE("{\"deleted\":true,\"propagation_seconds\":0}"));
    call_answer(c, 200);
}

void openrouter_delete(struct call *c)
{
    struct adapter_object key;

    if (openrouter_find(c, &key)) {
        adapter_delete_key(c, &key);
        adapter_commit(c, openrouter_deleted);
    }
}

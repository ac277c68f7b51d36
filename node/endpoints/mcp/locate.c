/* Finds the server of a name that has no prefix at /mcp. The gateway cannot rewrite a URI within a
 * text, nor the names with which the page of an MCP App calls its server's tools. */
#include "node/endpoints/mcp/mcp_i.h"

struct locate_list {
    const char *method, *member, *key;
};

static const struct locate_list locate_tools = {"tools/list", "tools", "name"};
static const struct locate_list locate_resources = {"resources/list", "resources", "uri"};
static const struct locate_list locate_templates = {"resources/templates/list", "resourceTemplates",
                                                    "uriTemplate"};

struct mcp_locate {
    const struct locate_list *list;
    struct slice servers[2]; /* The first two that have the name. */
    size_t n;
    enum step_result (*then)(struct mcp_exchange *x, struct slice server);
};

static bool locate_has_app(yyjson_mut_val *tools)
{
    yyjson_mut_arr_iter iter = yyjson_mut_arr_iter_with(tools);
    bool found = false;

    for (yyjson_mut_val *v; !found && (v = yyjson_mut_arr_iter_next(&iter)) != NULL;) {
        yyjson_mut_val *meta = mcp_get(v, "_meta");
        found = mcp_get(meta, "ui") != NULL || mcp_get(meta, "ui/resourceUri") != NULL;
    }
    return found;
}

/* A template stands for the URIs that begin and end with its literal text. */
static bool locate_matches(const struct locate_list *list, struct slice listed, struct slice asked)
{
    const size_t head = slice_find(listed, '{');
    size_t tail = listed.n;

    if (list != &locate_templates || head == listed.n) {
        return slice_eq(listed, asked);
    }
    while (tail > head && listed.p[tail - 1] != '}') {
        tail--;
    }
    return slice_starts(asked, slice_of(listed.p, head)) &&
           slice_ends(asked, slice_of(listed.p + tail, listed.n - tail));
}

static bool locate_is_at(struct mcp_leg *leg)
{
    const struct locate_list *list = leg->x->locate->list;
    yyjson_mut_val *items, *v;
    yyjson_mut_arr_iter iter;

    mcp_query_read(leg->query);
    items = mcp_get(mcp_leg_result(leg), list->member);
    if (list == &locate_tools) {
        if (!locate_has_app(items)) {
            return false;
        }
        (void)mcp_filter_tools(leg, leg->query->reply, items);
    }
    iter = yyjson_mut_arr_iter_with(items);
    while ((v = yyjson_mut_arr_iter_next(&iter)) != NULL) {
        if (locate_matches(list, mcp_text(mcp_get(v, list->key)), leg->x->asked)) {
            return true;
        }
    }
    return false;
}

static void locate_search(void *owner, struct arena *unused)
{
    struct mcp_exchange *x = owner;
    struct mcp_locate *l = x->locate;

    (void)unused;
    for (size_t i = 0; i < x->n_legs && l->n < ARRAY_LEN(l->servers); i++) {
        if (locate_is_at(&x->legs[i])) {
            l->servers[l->n++] = mcp_leg_name(&x->legs[i]);
        }
    }
}

static enum step_result locate_finish(struct mcp_exchange *x)
{
    const struct mcp_locate *l = x->locate;

    for (size_t i = 0; i < x->n_legs; i++) {
        mcp_query_end(&x->legs[i]);
    }
    x->n_legs = 0;
    x->with_own = false;
    if (l->n > 1) {
        return mcp_refuse(x, 200, MCP_INVALID_PARAMS,
                          "Both %.*s and %.*s have this name. Use the one that the list gives.",
                          SLICE_FMT(l->servers[0]), SLICE_FMT(l->servers[1]));
    }
    return l->then(x, l->n > 0 ? l->servers[0] : SLICE(""));
}

static void locate_ask(struct mcp_exchange *x, const struct locate_list *list);

static void locate_on_searched(void *owner)
{
    struct mcp_exchange *x = owner;

    if (x->locate->n == 0 && x->locate->list == &locate_resources) {
        locate_ask(x, &locate_templates);
    } else {
        req_resume(x->req, locate_finish(x));
    }
}

static void locate_on_listed(struct mcp_leg *leg)
{
    struct mcp_exchange *x = leg->x;
    struct borrow w = {.run = locate_search, .done = locate_on_searched, .owner = x};

    if (--x->n_asking > 0) {
        return;
    }
    for (size_t i = 0; i < x->n_legs; i++) {
        w.bytes += x->legs[i].query->bytes;
    }
    if (borrow_run(x->req, &w)) {
        locate_on_searched(x);
    }
}

static void locate_ask(struct mcp_exchange *x, const struct locate_list *list)
{
    const struct mcp_question q = {.message = mcp_list_request(x, slice_str(list->method)),
                                   .member = list->member,
                                   .remembers =
                                       list == &locate_tools ? slice_str(list->method) : SLICE(""),
                                   .wait = MCP_WAIT_SHORT,
                                   .done = locate_on_listed};

    x->locate->list = list;
    x->n_asking = x->n_legs;
    for (size_t i = 0; i < x->n_legs; i++) {
        mcp_query_start(&x->legs[i], &q);
    }
}

enum step_result mcp_locate(struct mcp_exchange *x,
                            enum step_result (*then)(struct mcp_exchange *x, struct slice server))
{
    struct mcp_locate *l = x->locate = arena_zalloc(x->req->arena, sizeof *l);

    l->then = then;
    if (x->n_legs == 1 && x->purpose == MCP_FOR_CONTENT) { /* It need not list all that it has. */
        l->servers[l->n++] = mcp_leg_name(x->legs);
    }
    if (x->n_legs == 0 || l->n == 1) {
        return locate_finish(x);
    }
    locate_ask(x, x->purpose == MCP_FOR_TOOL ? &locate_tools : &locate_resources);
    return STEP_WAIT;
}

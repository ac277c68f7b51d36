/* server/discover -> initialize -> notifications/initialized -> tools/list -> DELETE
 *
 * A server without sessions skips what only concerns them. */
#include "node/mcp/probe.h"

#include "base/check.h"
#include "base/jsonw.h"

enum probe_params { PROBE_NO_PARAMS, PROBE_META, PROBE_INITIALIZE };

static struct slice probe_request(struct mcp_probe *p, uint64_t id, const char *method,
                                  enum probe_params params)
{
    struct jsonw_object o;
    struct jsonw *w = jsonw_begin(&o);

    jsonw_kstr(w, "jsonrpc", "2.0");
    jsonw_ku64(w, "id", id);
    jsonw_kstr(w, "method", method);
    jsonw_kobj(w, "params");
    if (params == PROBE_META) {
        jsonw_kobj(w, "_meta");
        jsonw_kstr(w, MCP_META_VERSION, MCP_VERSION_STATELESS);
        jsonw_kraw(w, MCP_META_CAPABILITIES, SLICE("{}"));
        jsonw_kraw(w, "io.modelcontextprotocol/clientInfo", SLICE(MCP_OWN_INFO));
        jsonw_obj_end(w);
    } else if (params == PROBE_INITIALIZE) {
        jsonw_kstr(w, "protocolVersion", MCP_VERSION_SESSIONS);
        jsonw_kraw(w, "capabilities", SLICE("{}"));
        jsonw_kraw(w, "clientInfo", SLICE(MCP_OWN_INFO));
    }
    jsonw_obj_end(w);
    return jsonw_finish(&o, &p->arena);
}

static struct mcp_probe *probe_of(struct mcp_ask *a)
{
    return CONTAINER_OF(a, struct mcp_probe, ask);
}

static void probe_ask(struct mcp_probe *p, struct slice message, const char *member,
                      void (*done)(struct mcp_ask *a))
{
    mcp_ask_end(&p->ask);
    p->ask = (struct mcp_ask){.link = p->link, .message = message, .member = member, .done = done};
    mcp_ask_start(&p->ask);
}

static void probe_finish(struct mcp_ask *a)
{
    struct mcp_probe *p = probe_of(a);

    mcp_ask_end(a);
    p->done(p);
}

static void probe_close(struct mcp_probe *p)
{
    p->failure = p->ask.failure;
    if (p->link.binding.session.n > 0) {
        probe_ask(p, SLICE(""), NULL, probe_finish);
    } else {
        probe_finish(&p->ask);
    }
}

static void probe_on_tools(struct mcp_ask *a)
{
    struct mcp_probe *p = probe_of(a);

    if (a->reply != NULL) {
        p->tools = yyjson_mut_val_mut_copy(p->doc, mcp_get(a->reply->result, "tools"));
    } else if (a->error == MCP_METHOD_NOT_FOUND) {
        p->tools = yyjson_mut_arr(p->doc);
        a->failure.kind = MCP_FAILURE_NONE;
    }
    (void)slice_copy_str(p->link.binding.version, p->version, sizeof p->version);
    probe_close(p);
}

static void probe_on_notified(struct mcp_ask *a)
{
    probe_ask(probe_of(a), probe_request(probe_of(a), 3, "tools/list", PROBE_NO_PARAMS), "tools",
              probe_on_tools);
}

static void probe_on_initialized(struct mcp_ask *a)
{
    struct mcp_probe *p = probe_of(a);
    struct mcp_binding *b = &p->link.binding;
    yyjson_mut_val *result = a->reply != NULL ? a->reply->result : NULL;
    struct slice version = mcp_text(mcp_get(result, "protocolVersion"));

    p->sessions = mcp_version_has_sessions(version);
    if (p->sessions) {
        p->info = yyjson_mut_val_mut_copy(p->doc, mcp_get(result, "serverInfo"));
        *b = mcp_ask_binding(a);
        *b = mcp_binding_copy(b, &p->arena);
        probe_ask(p, SLICE(MCP_INITIALIZED), NULL, probe_on_notified);
    } else if (p->stateless) {
        b->version = SLICE(MCP_VERSION_STATELESS);
        probe_ask(p, probe_request(p, 3, "tools/list", PROBE_META), "tools", probe_on_tools);
    } else {
        mcp_failure_set(&a->failure, MCP_FAILURE_BAD_RESPONSE,
                        "it speaks no known revision of MCP");
        probe_close(p);
    }
}

static void probe_on_discovered(struct mcp_ask *a)
{
    struct mcp_probe *p = probe_of(a);
    yyjson_mut_val *result = a->reply != NULL ? a->reply->result : NULL;

    if (a->reply == NULL && a->failure.kind != MCP_FAILURE_BAD_RESPONSE) {
        probe_close(p);
        return;
    }
    p->stateless = mcp_result_is_stateless(result);
    p->info = yyjson_mut_val_mut_copy(p->doc, mcp_get(mcp_get(result, "_meta"), MCP_META_SERVER));
    p->link.binding.version = SLICE("");
    probe_ask(p, probe_request(p, 2, "initialize", PROBE_INITIALIZE), NULL, probe_on_initialized);
}

void mcp_probe_start(struct mcp_probe *p)
{
    arena_init(&p->arena, NULL);
    p->doc = yyjson_mut_doc_new(NULL);
    p->link.binding.version = SLICE(MCP_VERSION_STATELESS);
    probe_ask(p, probe_request(p, 1, "server/discover", PROBE_META), NULL, probe_on_discovered);
}

void mcp_probe_cancel(struct mcp_probe *p)
{
    p->failure = (struct mcp_failure){MCP_FAILURE_UNREACHABLE, "this node is stopping"};
    probe_finish(&p->ask);
}

void mcp_probe_deinit(struct mcp_probe *p)
{
    yyjson_mut_doc_free(p->doc);
    arena_deinit(&p->arena);
}

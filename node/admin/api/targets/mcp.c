/* Tests MCP servers, lists their tools with the state of their pins, approves tools, and lists and
 * ends users' logins.
 *
 *   raft loop: find the server -> worker: probe it -> raft loop: report changes, and respond */
#include "base/jsonw.h"
#include "base/mem.h"
#include "node/admin/api/listing.h"
#include "node/admin/api/people/people.h"
#include "node/mcp/login/discovery.h"
#include "node/mcp/login/logout.h"
#include "node/mcp/pins.h"
#include "node/mcp/probe.h"
#include "node/telemetry/formats/url_params.h"

struct mcp_job {
    struct mcp_probe probe;
    struct letter letter;
    struct list link; /* In api->probes while the worker runs it. */
    struct call *call;
    struct view *view;
    void (*respond)(struct mcp_job *j);
    struct mcp_user user;           /* Whose login the probe uses, if the server needs one. */
    struct mcp_discovery discovery; /* Tests such a server without a user. */
    const char *issuer;             /* What that has found, or NULL. */
};

static struct slice realm_of_team(struct call *c, struct slice team)
{
    return team.n > NAME_BYTES_MAX
               ? team /* It matches no login. */
               : mcp_logins_key_realm(team, arena_alloc(&c->arena, MCP_REALM_BYTES_MAX));
}

/* --- the probe --- */

static void job_on_raft(struct letter *l)
{
    struct mcp_job *j = CONTAINER_OF(l, struct mcp_job, letter);

    j->respond(j);
    mcp_probe_deinit(&j->probe);
    view_unref(j->view);
    mem_free(j);
}

static void job_on_probed(struct mcp_probe *p)
{
    struct mcp_job *j = CONTAINER_OF(p, struct mcp_job, probe);

    list_remove(&j->link);
    j->letter.deliver = job_on_raft;
    mailbox_send(j->call->api->cfg.raft_mailbox, &j->letter);
}

static void job_on_discovered(struct mcp_discovery *d)
{
    struct mcp_job *j = CONTAINER_OF(d, struct mcp_job, discovery);

    if (d->status == 0) {
        j->issuer = arena_strdup(&j->call->arena, d->issuer.name);
    } else {
        mcp_failure_set(&j->probe.failure, MCP_FAILURE_AUTH, "%s", d->err.text);
    }
    j->letter.deliver = job_on_raft;
    mcp_work_deinit(&d->work);
    mailbox_send(j->call->api->cfg.raft_mailbox, &j->letter);
}

static void job_on_worker(struct letter *l)
{
    struct mcp_job *j = CONTAINER_OF(l, struct mcp_job, letter);
    struct api *api = j->call->api;

    if (!api->closing && j->probe.link.server->spec.user_oauth.enabled &&
        j->probe.link.user == NULL) {
        mcp_work_init(&j->discovery.work, api->cfg.mcp_host, j->view, j->probe.link.server);
        j->discovery.done = job_on_discovered;
        mcp_discovery_start(&j->discovery);
        return;
    }
    list_push_back(&api->probes, &j->link);
    if (api->closing) {
        mcp_probe_cancel(&j->probe);
        return;
    }
    j->probe.link.loop = api->cfg.loop;
    j->probe.link.upstream = api->cfg.poster->upstream;
    mcp_probe_start(&j->probe);
}

void api_cancel_probes(struct api *a)
{
    while (!list_empty(&a->probes)) {
        mcp_probe_cancel(&LIST_FIRST(&a->probes, struct mcp_job, link)->probe);
    }
}

/* Without `team`, the user's first login at the server is taken. Responds if it returns false. */
static bool job_find_login(struct call *c, const struct view_mcp_server *s,
                           struct mcp_login_id *ret)
{
    const struct slice team = call_param(c, "team");
    const struct mcp_login_id filter = {team.n > 0 ? realm_of_team(c, team) : team,
                                        call_param(c, "user"), s->link.name};
    struct mcp_login l = {0};

    if (filter.user.n == 0) {
        call_error(
            c, 400, "invalid_request",
            "Each user logs in to the MCP server %.*s. Name one whose tools are to be listed "
            "with --user (?user=).",
            SLICE_FMT(c->wanted));
    } else if (c->role != TOKEN_ADMIN) {
        call_error(c, 403, "forbidden", "Only an admin may list tools with a user's login.");
    } else if (!mcp_logins_next(fsm_mcp_logins(consensus_fsm(c->api->cfg.consensus)), &filter,
                                &l)) {
        call_error(c, 404, "not_found",
                   "That user has no login at %.*s. `quoratectl mcp logins` lists the logins.",
                   SLICE_FMT(c->wanted));
    } else {
        *ret =
            (struct mcp_login_id){arena_slice(&c->arena, l.id.realm), filter.user, filter.server};
        return true;
    }
    return false;
}

static void job_start(struct call *c, bool needs_tools, void (*respond)(struct mcp_job *j))
{
    const struct view *v = gov_newest(c->api->cfg.gov);
    const struct view_mcp_server *server = v != NULL ? view_mcp_find(v, c->wanted) : NULL;
    struct mcp_login_id login = {.user = SLICE("")};
    struct mcp_job *j;

    if (server == NULL && v != NULL && view_mcp_toolset(v, c->wanted) != NULL) {
        call_error(c, 404, "not_found",
                   "%.*s is a toolset, not an MCP server. `quoratectl get toolset %.*s -o yaml` "
                   "shows its tools.",
                   SLICE_FMT(c->wanted), SLICE_FMT(c->wanted));
        return;
    }
    if (server == NULL) {
        call_error(c, 404, "not_found",
                   "MCP server %.*s not found. `quoratectl get mcp_servers` lists them.",
                   SLICE_FMT(c->wanted));
        return;
    }
    if (needs_tools && server->spec.user_oauth.enabled && !job_find_login(c, server, &login)) {
        return;
    }
    j = mem_zalloc(sizeof *j);
    j->call = c;
    j->view = view_ref((struct view *)(uintptr_t)v);
    j->respond = respond;
    j->user = (struct mcp_user){
        .host = c->api->cfg.mcp_host, .view = j->view, .id = login, .arena = &j->probe.arena};
    j->probe.link.user = login.user.n > 0 ? &j->user : NULL;
    j->probe.link.server = server;
    j->probe.done = job_on_probed;
    j->letter.deliver = job_on_worker;
    mailbox_send(c->api->cfg.worker, &j->letter);
}

/* --- test --- */

static void test_respond(struct mcp_job *j)
{
    const struct mcp_probe *p = &j->probe;
    const bool good = p->failure.kind == MCP_FAILURE_NONE;
    const size_t n = yyjson_mut_arr_size(p->tools);
    struct call *c = j->call;
    struct jsonw w;

    jsonw_init_obj(&w, &c->out);
    jsonw_kbool(&w, "good", good);
    jsonw_kstr(
        &w, "says",
        j->issuer != NULL ? arena_printf(&c->arena, "its users log in at %s", j->issuer)
        : good ? arena_printf(&c->arena, "it is reachable and has %zu tool%s", n, n == 1 ? "" : "s")
               : p->failure.why);
    if (good && j->issuer == NULL) {
        jsonw_kslice(&w, "name", mcp_text(mcp_get(p->info, "name")));
        jsonw_kslice(&w, "version", mcp_text(mcp_get(p->info, "version")));
        jsonw_ku64(&w, "tools", n);
        jsonw_karr(&w, "revisions");
        if (p->sessions) {
            jsonw_str(&w, p->version);
        }
        if (p->stateless) {
            jsonw_str(&w, MCP_VERSION_STATELESS);
        }
        jsonw_arr_end(&w);
    }
    jsonw_obj_end(&w);
    call_answer(c, 200);
}

void mcp_servers_test(struct call *c)
{
    job_start(c, false, test_respond);
}

/* --- tools --- */

static void tools_write_one(struct mcp_job *j, yyjson_mut_val *tool, struct jsonw *w)
{
    const struct view_mcp_server *s = j->probe.link.server;
    struct mcp_pin_report r = {
        .server = s->link.name, .tool = mcp_text(mcp_get(tool, "name")), .revision = s->revision};
    const bool allowed = mcp_tool_name_ok(r.tool) && mcp_server_allows(&s->spec, r.tool);
    char price[AMOUNT_TEXT_BYTES];

    mcp_tool_digest(tool, r.digest);
    r.pin = mcp_tool_pin(s, r.tool, r.digest);
    if (allowed) {
        mcp_pin_report(j->call->api->cfg.consensus, &r);
    }
    jsonw_obj(w);
    jsonw_kslice(w, "name", r.tool);
    jsonw_kslice(w, "joined_name", mcp_tool_alias(r.server, r.tool, &j->call->arena));
    jsonw_kbool(w, "allowed", allowed);
    jsonw_kstr(w, "pin", mcp_pin_name(r.pin));
    jsonw_kstr(w, "digest", r.digest);
    jsonw_kstr(w, "price_usd", amount_text(mcp_tool_price(&s->spec, r.tool), 12, price));
    jsonw_key(w, "definition");
    jsonw_raw(w, mcp_json_text(tool, &j->call->arena));
    jsonw_obj_end(w);
}

static void tools_respond(struct mcp_job *j)
{
    yyjson_mut_arr_iter tools = yyjson_mut_arr_iter_with(j->probe.tools);
    struct call *c = j->call;
    struct jsonw w;

    if (j->probe.failure.kind != MCP_FAILURE_NONE) {
        call_error(c, 502, "upstream_error", "The MCP server %.*s failed: %s.",
                   SLICE_FMT(c->wanted), j->probe.failure.why);
        return;
    }
    jsonw_init_obj(&w, &c->out);
    jsonw_kbool(&w, "pinned", j->probe.link.server->spec.pinned);
    jsonw_karr(&w, "items");
    for (yyjson_mut_val *tool; (tool = yyjson_mut_arr_iter_next(&tools)) != NULL;) {
        tools_write_one(j, tool, &w);
    }
    jsonw_arr_end(&w);
    jsonw_obj_end(&w);
    call_answer(c, 200);
}

void mcp_servers_tools(struct call *c)
{
    job_start(c, true, tools_respond);
}

/* --- approve --- */

/* The caller names the digests that it has reviewed, so a later change is never approved unseen. */
void mcp_servers_approve(struct call *c)
{
    yyjson_val *tools = yyjson_obj_get(c->input.body, "tools");
    struct jsonw_object patch;

    if (!spec_shallow(tools, 1)) {
        call_error(c, 400, "invalid_request",
                   "Expected {\"tools\": {NAME: DIGEST}}, with at most 1024 tools.");
        return;
    }
    jsonw_kbool(jsonw_begin(&patch), "pinned", true);
    jsonw_key(&patch.w, "pins");
    spec_write(&patch.w, tools);
    resources_patch_with(c, KIND_MCP_SERVER, jsonw_finish(&patch, &c->arena));
}

/* --- users' logins --- */

/* A parameter that was ignored would delete too much. Responds if it returns false. */
static bool logins_read_filter(struct call *c, struct mcp_login_id *ret)
{
    const struct url_params all = url_params_read(c->input.query, &c->arena);
    struct slice team = url_params_get(&all, SLICE("team"));

    for (size_t i = 0; i < all.n; i++) {
        if (all.v[i].value.n == 0) {
            call_refuse(c, 400, "invalid_request", "Each parameter needs one value.");
            return false;
        }
    }
    if (c->within.n > 0 && team.n > 0 && !slice_eq(team, c->within)) {
        call_refuse(c, 403, "forbidden", "team: this must be the team that you manage.");
        return false;
    }
    team = c->within.n > 0 ? c->within : team;
    *ret = (struct mcp_login_id){team.n > 0 ? realm_of_team(c, team) : team,
                                 url_params_get(&all, SLICE("user")),
                                 url_params_get(&all, SLICE("server"))};
    if (team.n > NAME_BYTES_MAX || !mcp_logins_id_fits(ret)) {
        call_refuse(c, 400, "invalid_request", "A name has at most %d bytes, and no zero byte.",
                    NAME_BYTES_MAX);
        return false;
    }
    return true;
}

static void logins_write_one(const struct mcp_login *l, struct jsonw *w)
{
    const size_t prefix = sizeof MCP_REALM_KEY - 1;
    const bool is_sso = slice_eq(l->id.realm, SLICE(MCP_REALM_SSO));

    jsonw_obj(w);
    jsonw_kslice(w, "server", l->id.server);
    jsonw_kslice(w, "user", l->id.user);
    jsonw_kstr(w, "via", is_sso ? "sso" : "key");
    if (l->id.realm.n > prefix) {
        jsonw_kslice(w, "team", slice_of(l->id.realm.p + prefix, l->id.realm.n - prefix));
    }
    people_write_creator(l->created_by, w);
    mcp_oauth_write_times(l, w);
    jsonw_obj_end(w);
}

struct logins_list {
    struct listing listing;
    char cursor[MCP_LOGIN_KEY_BYTES_MAX];
};

static bool logins_list_step(struct call *c)
{
    struct logins_list *l = CONTAINER_OF(c->listing, struct logins_list, listing);
    struct page *page = &l->listing.page;
    struct mcp_login login;

    if (!mcp_logins_after(fsm_mcp_logins(listing_fsm(c)), CALL_STATE(c, mcp_login_id), page->after,
                          &login) ||
        !page_take(page, page->after)) {
        return false;
    }
    page->after = mcp_logins_key(&login.id, l->cursor);
    logins_write_one(&login, &l->listing.w);
    return true;
}

static void logins_run_list(struct call *c)
{
    struct logins_list *l = arena_zalloc(&c->arena, sizeof *l);

    if (page_begin(c, sizeof l->cursor, &l->listing.page)) {
        listing_open(c, &l->listing);
        listing_start(c, &l->listing, logins_list_step, listing_close);
    }
}

void mcp_list_logins(struct call *c)
{
    if (logins_read_filter(c, CALL_STATE_NEW(c, mcp_login_id))) {
        call_to_raft(c, logins_run_list, true);
    }
}

struct logins_deletion { /* In the call's arena. */
    struct letter letter;
    struct call *call;
    struct view *view;
    struct fsm_result result;
};

static void logins_on_raft(struct letter *l)
{
    const struct logins_deletion *d = CONTAINER_OF(l, struct logins_deletion, letter);
    struct jsonw w;

    view_unref(d->view);
    if (d->result.status != 0) {
        call_result(d->call, &d->result);
        return;
    }
    jsonw_init_obj(&w, &d->call->out);
    jsonw_ku64(&w, "deleted", d->result.revision);
    jsonw_obj_end(&w);
    call_answer(d->call, 200);
}

static void logins_on_deleted(void *owner, int status, uint64_t n_deleted)
{
    struct logins_deletion *d = owner;

    d->result = (struct fsm_result){.status = status, .revision = n_deleted};
    errmsg_set(&d->result.err, "%s", status != 0 ? err_str(status) : "");
    d->letter.deliver = logins_on_raft;
    mailbox_send(d->call->api->cfg.raft_mailbox, &d->letter);
}

static void logins_on_worker(struct letter *l)
{
    struct logins_deletion *d = CONTAINER_OF(l, struct logins_deletion, letter);
    const struct call *c = d->call;

    if (c->api->closing) {
        logins_on_deleted(d, Q_ECANCELED, 0);
    } else {
        mcp_logout(c->api->cfg.mcp_host, d->view, CALL_STATE(c, mcp_login_id), c->who, c->within,
                   c->role == TOKEN_OPERATOR ? CMD_BY_OPERATOR : CMD_BY_ADMIN, logins_on_deleted,
                   d);
    }
}

static void logins_run_delete(struct call *c)
{
    const struct view *v = gov_newest(c->api->cfg.gov);
    struct logins_deletion *d = arena_alloc(&c->arena, sizeof *d);

    if (v == NULL) {
        call_error(c, 503, "no_quorum", "This node has not joined its cluster yet.");
        return;
    }
    *d = (struct logins_deletion){.letter.deliver = logins_on_worker,
                                  .call = c,
                                  .view = view_ref((struct view *)(uintptr_t)v)};
    mailbox_send(c->api->cfg.worker, &d->letter);
}

void mcp_delete_logins(struct call *c)
{
    if (slice_find(c->input.query, '=') == c->input.query.n) {
        call_refuse(c, 400, "invalid_request",
                    "Name the logins with at least one of `server`, `user` and `team`.");
    } else if (logins_read_filter(c, CALL_STATE_NEW(c, mcp_login_id))) {
        call_to_raft(c, logins_run_delete, true);
    }
}

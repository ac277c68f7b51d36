/* Rotates the master key: asks the members whether they have the newest key, activates it, and
 * encrypts the stored credentials again. Each step leaves a working cluster and can be repeated. */
#include "base/check.h"
#include "base/crypto.h"
#include "node/admin/api/api_i.h"
#include "node/gov/view/view_mcp.h"
#include "node/mcp/login/oauth.h"
#include "node/secrets/master_key_survey.h"
#include "raft/command/spec_reseal.h"

#define RESEAL_OPS_MAX       64
#define RESEAL_CONFLICTS_MAX 8
#define KEY_ID_BYTES         4
#define NODE_NAMES_BYTES     400
#define UNWRAP_POLL_MS       100
#define UNWRAP_POLLS_MAX     40

struct key_rotation { /* In the call's arena. */
    struct master_key_survey survey;
    struct call *call;
    bool rotates, forces, checks;
    unsigned n_conflicts, n_polls;
    struct timer poll;
    struct slice last_login; /* The key of the last MCP login that was looked at, in `room`. */
    char room[MCP_LOGIN_KEY_BYTES_MAX];
};

static const struct fsm *rotation_state(const struct call *c)
{
    return consensus_fsm(c->api->cfg.consensus);
}

/* Returns the number of stale credentials. c->change.ops gets as many replacements as fit in a
 * command. */
static size_t rotation_find_stale(struct call *c)
{
    size_t n_stale = 0, bytes = 0;
    struct buf spec;

    buf_init(&spec, SPEC_BYTES_MAX + 1);
    c->change.ops = arena_alloc(&c->arena, RESEAL_OPS_MAX * sizeof *c->change.ops);
    c->change.n_ops = 0;
    for (enum kind k = 0; k < KIND_N_; k++) {
        for (struct resource r = {0};
             spec_has_credentials(k) && fsm_next(rotation_state(c), k, &r);) {
            size_t n;
            buf_clear(&spec);
            buf_add_slice(&spec, r.spec);
            n = spec_reseal(k, r.name, spec.p, spec.n, gov_seal_key(c->api->cfg.gov));
            n_stale += n;
            if (n > 0 && c->change.n_ops < RESEAL_OPS_MAX &&
                (c->change.n_ops == 0 || bytes + spec.n <= CMD_BYTES_MAX / 2)) {
                bytes += spec.n;
                c->change.ops[c->change.n_ops++] =
                    (struct cmd_resource_op){.kind = k,
                                             .name = arena_slice(&c->arena, r.name),
                                             .spec = arena_slice(&c->arena, buf_slice(&spec)),
                                             .expect_revision = (int64_t)r.revision};
            }
        }
    }
    buf_deinit(&spec);
    return n_stale;
}

/* The same for users' logins at MCP servers. @changes may be NULL to count them all; otherwise the
 * search ends when it is full, and the next one continues there. */
static size_t rotation_find_logins(struct key_rotation *r, struct buf *changes)
{
    const struct view *v = gov_newest(r->call->api->cfg.gov);
    const struct table *logins = fsm_mcp_logins(rotation_state(r->call));
    const struct mcp_login_id all = {.realm = SLICE("")};
    size_t n_stale = 0;
    struct mcp_login l;
    struct arena arena;

    while (v != NULL && (changes == NULL || changes->n < CMD_MCP_LOGIN_BYTES_MAX / 2) &&
           mcp_logins_after(logins, &all, r->last_login, &l)) {
        struct mcp_login_change change = {MCP_LOGIN_RESEAL, l.id, l.version, 0, SLICE("")};
        arena_init(&arena, NULL);
        change.sealed = mcp_oauth_reseal(view_mcp_key(v), &l, &arena);
        n_stale += change.sealed.n > 0;
        if (change.sealed.n > 0 && changes != NULL) {
            mcp_logins_encode(&change, changes);
        }
        arena_deinit(&arena);
        r->last_login = mcp_logins_key(&l.id, r->room);
    }
    return n_stale;
}

static void rotation_write_key(struct jsonw *w, const char *name, const struct cmd_master_key *k)
{
    char id[2 * KEY_ID_BYTES + 1];

    hex_encode(k->check, KEY_ID_BYTES, id);
    jsonw_kobj(w, name);
    jsonw_ku64(w, "number", k->number);
    jsonw_kstr(w, "id", id);
    jsonw_obj_end(w);
}

static void rotation_write_wrapping(struct jsonw *w, const struct master_key_node *node)
{
    const char *unless_clear = node->n_clear > 0 ? "mixed" : "wrapped";

    jsonw_kstr(w, "keys", node->n_wrapped > 0 ? unless_clear : "clear");
    if (node->n_wrapped > 0) {
        jsonw_kbool(w, "can_unwrap", node->kms_error.n == 0);
    }
    if (node->kms_error.n > 0) {
        jsonw_kslice(w, "kms_error", node->kms_error);
    }
}

static void rotation_answer(const struct key_rotation *r, size_t n_stale)
{
    const struct cmd_master_key active = fsm_master_key(rotation_state(r->call));
    struct jsonw w;

    jsonw_init_obj(&w, &r->call->out);
    rotation_write_key(&w, "active", &active);
    rotation_write_key(&w, "newest", &r->survey.newest);
    jsonw_ku64(&w, "stale_credentials", n_stale);
    jsonw_karr(&w, "nodes");
    for (size_t i = 0; i < r->survey.n_nodes; i++) {
        jsonw_obj(&w);
        jsonw_kslice(&w, "name", r->survey.nodes[i].name);
        jsonw_kbool(&w, "reachable", r->survey.nodes[i].is_reachable);
        jsonw_kbool(&w, "has_newest", r->survey.nodes[i].has_keys);
        if (r->survey.nodes[i].has_details) {
            rotation_write_wrapping(&w, &r->survey.nodes[i]);
        }
        jsonw_obj_end(&w);
    }
    jsonw_arr_end(&w);
    jsonw_obj_end(&w);
    call_answer(r->call, 200);
}

static void rotation_on_committed(struct submit *s);

static void rotation_submit(struct call *c, struct cmd *cmd)
{
    if (call_submit(c, cmd, rotation_on_committed) != 0) {
        call_too_large(c);
    }
}

static void rotation_reseal_logins(struct key_rotation *r)
{
    struct buf changes;

    buf_init(&changes, CMD_MCP_LOGIN_BYTES_MAX);
    if (rotation_find_logins(r, &changes) == 0) {
        rotation_answer(r, 0);
    } else {
        rotation_submit(r->call,
                        &(struct cmd){.type = CMD_MCP_LOGIN, .mcp_login = buf_slice(&changes)});
    }
    buf_deinit(&changes);
}

static void rotation_reseal(struct key_rotation *r)
{
    struct call *c = r->call;
    struct errmsg err = {{0}};

    /* The node may not have reacted to the command that was just applied. */
    if (master_key_follow(c->api->cfg.master_key, rotation_state(c), &err) != 0) {
        call_error(c, 409, "conflict", "Credentials were not encrypted again: %s.", err.text);
    } else if (rotation_find_stale(c) == 0) {
        rotation_reseal_logins(r);
    } else {
        rotation_submit(
            c, &(struct cmd){.type = CMD_RESOURCES, .resources = {c->change.ops, c->change.n_ops}});
    }
}

static void rotation_on_committed(struct submit *s)
{
    struct call *c = CONTAINER_OF(s, struct call, submit);
    struct key_rotation *r = CALL_STATE(c, key_rotation);

    if (s->result.status == 0 ||
        (s->result.status == Q_ECONFLICT && ++r->n_conflicts < RESEAL_CONFLICTS_MAX)) {
        rotation_reseal(r);
    } else {
        call_result(c, &s->result);
    }
}

/* Lists the members without the keys that have @is_reachable. Returns NULL if there are none. */
static const char *rotation_lacking(const struct key_rotation *r, bool is_reachable)
{
    const char *text = NULL;
    struct buf names;

    buf_init(&names, NODE_NAMES_BYTES);
    for (size_t i = 0; i < r->survey.n_nodes; i++) {
        const struct master_key_node *node = &r->survey.nodes[i];
        if (!node->has_keys && node->is_reachable == is_reachable) {
            buf_printf(&names, "%s%.*s", names.n > 0 ? ", " : "", SLICE_FMT(node->name));
        }
    }
    if (names.n > 0) {
        text = arena_printf(&r->call->arena, "%.*s%s", SLICE_FMT(buf_slice(&names)),
                            names.full ? " and more" : "");
    }
    buf_deinit(&names);
    return text;
}

static void rotation_run(struct call *c);

static void rotation_on_poll(struct timer *t)
{
    rotation_run(CONTAINER_OF(t, struct key_rotation, poll)->call);
}

/* Starts over shortly, because a node is unwrapping a new key. Returns false if time is up. */
static bool rotation_awaits_kms(struct key_rotation *r)
{
    if (r->n_polls++ >= UNWRAP_POLLS_MAX) {
        return false;
    }
    timer_init(&r->poll, r->call->api->cfg.master_key->loop, rotation_on_poll);
    timer_start(&r->poll, UNWRAP_POLL_MS);
    return true;
}

static void rotation_on_surveyed(struct master_key_survey *s)
{
    struct key_rotation *r = CONTAINER_OF(s, struct key_rotation, survey);
    const char *outdated = rotation_lacking(r, true), *silent = rotation_lacking(r, false);
    struct call *c = r->call;

    s->probes = false;
    if ((s->is_unwrapping || (r->checks && s->is_probing)) && rotation_awaits_kms(r)) {
        return;
    }
    if (!r->rotates) {
        rotation_answer(r, rotation_find_stale(c) + rotation_find_logins(r, NULL));
    } else if (s->newest.number == 1) {
        call_error(c, 409, "conflict",
                   "The master_key_file of %s has only one key. Run `quoratectl master-key add "
                   "FILE`, and copy the file to every node.",
                   c->api->cfg.node_name);
    } else if (s->newest.number <= fsm_master_key(rotation_state(c)).number) {
        rotation_reseal(r);
    } else if (outdated != NULL) {
        call_error(c, 409, "conflict",
                   "Nothing was changed, because master_key_file lacks key %u on %s. Copy the same "
                   "file to every node, then retry. A node that cannot unwrap the key logs why.",
                   s->newest.number, outdated);
    } else if (silent != NULL && !r->forces) {
        call_error(c, 409, "conflict",
                   "Nothing was changed, because %s did not respond. Retry, or use --force "
                   "(?force=true): a node without the new key then stops until it has the file.",
                   silent);
    } else {
        rotation_submit(c, &(struct cmd){.type = CMD_MASTER_KEY, .master_key = s->newest});
    }
}

static void rotation_run(struct call *c)
{
    const struct api_cfg *cfg = &c->api->cfg;
    struct errmsg err = {{0}};
    const int rv = master_key_reload(cfg->master_key, &err);

    if (rv == Q_EAGAIN && rotation_awaits_kms(CALL_STATE(c, key_rotation))) {
        return;
    }
    if (rv != 0) {
        call_error(c, 409, "conflict", "On %s, %s.", cfg->node_name, err.text);
    } else {
        master_key_survey_start(&CALL_STATE(c, key_rotation)->survey, cfg->master_key,
                                cfg->consensus, &c->arena);
    }
}

void rotation_serve(struct call *c)
{
    *CALL_STATE_NEW(c, key_rotation) = (struct key_rotation){
        .survey = {.done = rotation_on_surveyed, .probes = call_flag(c, "check")},
        .call = c,
        .rotates = slice_eq(c->method, SLICE("POST")),
        .forces = call_flag(c, "force"),
        .checks = call_flag(c, "check")};
    rotation_run(c);
}

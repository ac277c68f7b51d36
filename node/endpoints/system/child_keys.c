/* /v1/quorate/keys: a key creates, reads, tops up and revokes its child keys.
 *
 * The checks here explain what is wrong with a request. They do not enforce anything: a child's
 * terms only ever narrow its parent's (node/gov/view/view_child.c), and the state machine decides
 * who may change which child. */
#include "base/crypto.h"
#include "node/endpoints/system/child_parts.h"
#include "node/endpoints/system/child_request.h"
#include "node/gov/child_call.h"
#include "node/gov/view/models/view_names.h"
#include "node/gov/view/people/view_personal.h"
#include "node/gov/view/view_child.h"
#include "node/mcp/tools.h"
#include "node/pipeline/request/auth.h"
#include "node/pipeline/request/authorized.h"
#include "node/pipeline/request/budget_cure.h"
#include "node/pipeline/request/key_cure.h"
#include "node/pipeline/request/naming.h"
#include "node/pipeline/request/validity.h"

struct keys_request {
    struct child_request asked;
    struct child_cmd cmd;
    struct child_call *pending;
    bool wants_parts;
};

/* --- the response --- */

static enum step_result keys_refuse(struct req *r, int status, const char *why)
{
    switch (status) {
    case Q_ENOTFOUND:
        return req_fail(r, 404, "not_found",
                        "There is no such child key below this key. An ended one can be read for "
                        "10 seconds.");
    case Q_EINVAL:
        return req_fail(r, 400, "invalid_request", "%s", why[0] != 0 ? why : "Invalid request.");
    case Q_EPERM:
        return req_fail(r, 403, "not_allowed", "%s", why);
    case Q_EQUOTA:
        (void)req_fail(r, 403, "quota_exceeded", "%s", why);
        r->error.cure = key_cure_quota(r, why);
        return STEP_REFUSED;
    case Q_ENOMEM:
        return req_fail(r, 503, "overloaded", "%s", why);
    case Q_EEXIST:
    case Q_ECONFLICT:
        (void)req_fail(r, 409, "invalid_request", "%s", why);
        r->error.should_retry = 0;
        return STEP_REFUSED;
    case Q_ENOSPC:
        (void)req_fail(r, 429, "budget_exceeded", "%s", why);
        r->error.cure = budget_cure_set_aside(r, why, ((struct keys_request *)r->ctx)->cmd.amount);
        r->error.should_retry = 0;
        return STEP_REFUSED;
    case Q_EAGAIN:
        (void)req_fail(r, 429, "budget_reserved", "%s Retry shortly.", why);
        break;
    default:
        (void)req_fail(r, 503, "budget_unavailable",
                       "The cluster has no leader or did not respond in time. Retry with the same "
                       "request_id, if possible on another node.");
        break;
    }
    r->error.should_retry = 1;
    r->error.retry_after_s = 1;
    return STEP_REFUSED;
}

static void keys_on_result(void *owner, const struct child_call_result *result)
{
    struct req *r = owner;
    struct keys_request *q = r->ctx;
    struct headers h;

    q->pending = NULL;
    if (result->status != 0) {
        req_resume(r, keys_refuse(r, result->status, result->why));
        return;
    }
    if (q->wants_parts) {
        req_resume(r, child_parts_begin(r, buf_slice(result->json)));
        return;
    }
    headers_init(&h, r->arena);
    headers_add_static(&h, SLICE("cache-control"), SLICE("no-store"));
    req_resume(r, req_respond_json(r, result->is_new ? 201 : 200, &h, result->json));
}

static enum step_result keys_send(struct req *r, enum child_call_what what)
{
    struct keys_request *q = r->ctx;

    q->pending = child_call_start(r->worker->gov, what, &q->cmd, keys_on_result, r);
    return STEP_WAIT;
}

/* A child does not outlive the token or personal key that has created or last renewed it. It thus
 * ends when the identity provider stops confirming the person. */
static enum step_result keys_send_terms(struct req *r)
{
    struct child_cmd *cmd = &((struct keys_request *)r->ctx)->cmd;
    const int64_t left_ms = validity_of(r, gov_view(r->worker->gov)).left_ms;
    const bool wants_default = cmd->op == CHILD_CREATE && cmd->lifetime_ms == 0;
    const struct slice login = auth_login_id(r);

    if (left_ms == 0) {
        return req_fail(r, 401, "key_expired", "This token or key has expired. Use a fresh one.");
    }
    if (wants_default ? left_ms < CHILD_LOGIN_LIFETIME_MS_MAX : left_ms < cmd->lifetime_ms) {
        cmd->lifetime_ms = left_ms;
    }
    cmd->credential =
        login.n > 0 ? slice_str(arena_printf(r->arena, CHILD_LOGIN_PREFIX "%.*s", SLICE_FMT(login)))
                    : auth_personal_id(r);
    return keys_send(r, CHILD_CALL_CHANGE);
}

static void keys_cancel(struct req *r)
{
    struct keys_request *q = r->ctx;

    if (q->pending != NULL) {
        child_call_cancel(q->pending);
        q->pending = NULL;
    }
}

/* --- the command --- */

static struct keys_request *keys_begin(struct req *r, enum child_op op)
{
    struct keys_request *q = r->ctx = arena_zalloc(r->arena, sizeof *q);
    const struct view_key *k = r->caller.key;
    struct slice id = r->params[0];

    if (k->child != NULL && slice_eq(id, SLICE("self"))) {
        id = k->child->id;
    }
    q->cmd = (struct child_cmd){
        .op = op,
        .caller = {k->id, k->child != NULL ? k->child->no : 0, r->caller.subject},
        .id = child_no_of_id(id) != 0 ? id : SLICE("")};
    memcpy(q->cmd.marks.root_mac, r->caller.old_mac != NULL ? r->caller.old_mac : k->spec.mac,
           sizeof q->cmd.marks.root_mac);
    r->log.only_errors = true;
    return q;
}

static void keys_digest(struct buf *text, uint8_t *out, size_t n)
{
    uint8_t hash[SHA256_BYTES];

    crypto_sha256(buf_slice(text), hash);
    memcpy(out, hash, n);
    buf_clear(text);
}

/* Only what the client has sent is hashed, so that a repeat is recognized even if the defaults
 * that its parent gives have changed. */
static void keys_mark(struct keys_request *q, struct slice request_id)
{
    struct child_marks *m = &q->cmd.marks;
    struct buf text;

    buf_init(&text, CMD_CHILD_BYTES_MAX);
    child_cmd_add(&text, &(struct child_cmd){.amount = q->asked.amount,
                                             .lifetime_ms = q->asked.lifetime_ms,
                                             .terms = q->asked.terms});
    buf_printf(&text, "%d%d", q->asked.has_can, q->asked.has_depth); /* None is not the default. */
    keys_digest(&text, m->body, sizeof m->body);
    crypto_random(m->suffix, sizeof m->suffix);
    crypto_random(m->nonce, sizeof m->nonce);
    child_cmd_add(&text, &(struct child_cmd){.caller = q->cmd.caller});
    buf_add_slice(&text, request_id.n > 0 ? request_id
                                          : slice_of((const char *)m->nonce, sizeof m->nonce));
    keys_digest(&text, m->request, sizeof m->request);
    buf_deinit(&text);
}

/* Returns false after req_fail(). */
static bool keys_read_body(struct req *r, struct keys_request *q)
{
    const struct slice header =
        headers_get(&exchange_request(r->exchange)->headers, "idempotency-key");
    struct errmsg err;

    if (child_request_parse(req_body_text(r), q->cmd.op, r->arena, &q->asked, &err) != 0) {
        (void)req_fail(r, 400, "invalid_request", "%s", err.text);
        r->error.param = q->asked.param;
        return false;
    }
    if (naming_is_secret(r, q->asked.terms.name)) {
        (void)req_fail(r, 400, "invalid_request",
                       "name: this looks like a secret. Give a name instead.");
        r->error.param = "name";
        return false;
    }
    if (header.n > CHILD_REQUEST_ID_BYTES_MAX) {
        (void)req_fail(r, 400, "invalid_request", "Idempotency-Key is longer than 128 bytes.");
        return false;
    }
    q->cmd.amount = q->asked.amount;
    q->cmd.lifetime_ms = q->asked.lifetime_ms;
    q->cmd.terms = q->asked.terms;
    keys_mark(q, q->asked.request_id.n > 0 ? q->asked.request_id : header);
    return true;
}

/* A child of such a token would outlive it, and escape what its authorizer decides. */
static enum step_result keys_check_caller(struct req *r)
{
    return authorized_has_token(r)
               ? req_fail(r, 403, "not_allowed",
                          "A token that an authorizer has allowed cannot manage child keys. Use a "
                          "Quorate key.")
               : STEP_NEXT;
}

static enum step_result keys_may_delegate(struct req *r)
{
    const struct view_key *k = r->caller.key;

    if (authorized_has_token(r)) {
        return keys_check_caller(r);
    }
    if (k->spec.can_delegate) {
        return STEP_NEXT;
    }
    if (k->child != NULL) {
        return req_fail(r, 403, "not_allowed",
                        "This child key may not manage child keys: it was not given `can: "
                        "[delegate]`, or is at the last level that `depth` and its root key's "
                        "`delegate_depth` allow.");
    }
    (void)req_fail(r, 403, "not_allowed",
                   "This key may not manage child keys. That requires `can: [delegate]` on the "
                   "key. An admin can create one with `quoratectl key create --team %.*s --can "
                   "delegate`.",
                   SLICE_FMT(k->spec.team.n > 0 ? k->spec.team : SLICE("TEAM")));
    r->error.cure = key_cure_add(r, "can", "delegate");
    return STEP_REFUSED;
}

/* --- creating --- */

static bool keys_lacks(struct req *r, const char *param, const char *what, struct slice name)
{
    (void)req_fail(r, 403, "not_allowed", "%s: this key cannot pass on %s%.*s, which it lacks.",
                   param, what, SLICE_FMT(name));
    r->error.param = param;
    return false;
}

static bool keys_check_lists(struct req *r, const struct child_terms *t)
{
    struct slice rest = t->models, pattern;

    while (child_list_next(&rest, &pattern)) {
        if (!view_key_allows_name(r->view, r->caller.key, pattern)) {
            (void)keys_lacks(r, "models", "", pattern);
            r->error.cure = key_cure_model(r, pattern);
            return false;
        }
    }
    for (rest = t->tools; child_list_next(&rest, &pattern);) {
        struct slice server = pattern, tool = SLICE("");
        if (mcp_is_exclusion(pattern)) { /* It only narrows. */
            continue;
        }
        (void)mcp_split(pattern, &server, &tool);
        if (mcp_key_access(r->view, r->caller.key, server, tool) == MCP_ACCESS_NONE) {
            return keys_lacks(r, "tools", "", pattern);
        }
    }
    return true;
}

/* Fills in the rights and the depth that the request leaves open. */
static bool keys_check_rights(struct req *r, struct keys_request *q)
{
    const struct view_key *k = r->caller.key;
    const int64_t levels = k->child != NULL ? k->child->depth : k->spec.delegate_depth;
    const unsigned own = (k->spec.can_read ? CHILD_CAN_READ : 0) | CHILD_CAN_DELEGATE |
                         (k->spec.can_prompts ? CHILD_CAN_PROMPTS : 0) |
                         (k->spec.can_delete ? CHILD_CAN_DELETE : 0);
    struct child_terms *t = &q->cmd.terms;

    for (unsigned bit = 0; bit < CHILD_RIGHTS; bit++) {
        if (((t->can & ~own) >> bit & 1) != 0) {
            return keys_lacks(r, "can", "the right ", slice_str(child_right_names[bit]));
        }
    }
    if (t->depth >= levels) {
        (void)req_fail(r, 403, "not_allowed",
                       "This key may create %lld more levels of child keys, and this request needs "
                       "%d.",
                       (long long)levels, t->depth + 1);
        return false;
    }
    t->can = q->asked.has_can ? t->can : (uint8_t)own;
    t->depth = q->asked.has_depth ? t->depth : (uint8_t)(levels - 1);
    if (t->depth == 0 || (t->can & CHILD_CAN_DELEGATE) == 0) {
        t->depth = 0;
        t->can &= (uint8_t)~CHILD_CAN_DELEGATE;
    }
    return true;
}

static struct slice keys_keep_list(struct req *r, struct buf *list)
{
    const struct slice kept = list->n > 0 ? arena_slice(r->arena, buf_slice(list)) : SLICE("");

    buf_clear(list);
    return kept;
}

static bool keys_lacks_allowance(struct req *r, const char *param, const struct view_budget *b)
{
    const struct view_child *parent = r->caller.key->child;
    const bool is_all = strcmp(param, "allowance") == 0;

    if (parent != NULL && b == parent->budget) {
        (void)req_fail(r, 403, "not_allowed", "%s: the child key %.*s has no %s to pass on.", param,
                       SLICE_FMT(b->name), is_all ? param : "allowance for hosted tools");
    } else {
        (void)req_fail(r, 403, "not_allowed",
                       "%s: the budget %.*s has no %s. Ask your operator to set one.", param,
                       SLICE_FMT(b->name), is_all ? param : "hosted_tool_allowance");
        r->error.cure = budget_cure_unbounded(r, &(struct view_path){{b}, .n = 1}, ALLOWANCE_ALL);
    }
    r->error.param = param;
    return false;
}

/* What the hard dollar budgets above a new child key allow of one kind. */
struct keys_above {
    const struct view_budget *lacking; /* One that does not allow it, or NULL. */
    const struct view_budget
        *exposed; /* The same, and the child's requests do not reserve on it. */
    i128 most;
};

/* A child's requests reserve neither on its parent's amount nor on what it is set aside from. */
static struct keys_above keys_above(const struct req *r, const struct keys_request *q,
                                    const struct view_path *path, enum allowance kind)
{
    const struct view_child *parent = r->caller.key->child;
    struct keys_above above = {.most = 0};

    for (size_t i = 0; i < path->n; i++) {
        const struct view_budget *b = path->budgets[i];
        if (b->spec.unit != UNIT_USD || b->spec.mode != SPEC_MODE_HARD) {
            continue;
        }
        if (budget_allows(&b->spec) >= kind) {
            above.most = i128_max(above.most, b->spec.allowance);
            continue;
        }
        above.lacking = b;
        if (parent != NULL ? b == parent->budget : q->cmd.terms.set_aside) {
            above.exposed = b;
        }
    }
    return above;
}

/* A provider can bill more than an allowance, so a key must not impose one on a budget that has
 * none. Such a budget reserves the bound instead, unless it is exposed. */
static bool keys_inherit_allowance(struct req *r, struct keys_request *q,
                                   const struct view_path *path)
{
    const struct child_request *asked = &q->asked;
    const struct keys_above tools = keys_above(r, q, path, ALLOWANCE_TOOLS);
    const struct keys_above all = keys_above(r, q, path, ALLOWANCE_ALL);
    const i128 own = i128_max(asked->own_tool_allowance, asked->allowance);
    struct child_terms *t = &q->cmd.terms;

    if (tools.lacking != NULL && asked->terms.allowance > 0) {
        return keys_lacks_allowance(r, "tool_allowance", tools.lacking);
    }
    if (tools.exposed != NULL && asked->own_tool_allowance > 0) {
        return keys_lacks_allowance(r, "own_tool_allowance", tools.exposed);
    }
    if (all.exposed != NULL && asked->allowance > 0) {
        return keys_lacks_allowance(r, "allowance", all.exposed);
    }
    t->allows_all = asked->allowance > 0 || (all.most > 0 && all.exposed == NULL);
    t->allowance = i128_min(i128_max(i128_max(t->allowance, own), tools.most), CHILD_AMOUNT_MAX);
    if (tools.exposed != NULL ||
        (tools.lacking != NULL && r->caller.key->child == NULL && own == 0 && !t->allows_all)) {
        t->allowance = 0;
    }
    return true;
}

/* Takes what a child inherits from the budgets that every request of the caller is under. Headers
 * are left out, because the child can send others. Returns false after req_fail(). */
static bool keys_inherit(struct req *r, struct keys_request *q)
{
    const struct view_key *k = r->caller.key;
    const struct view_facts *facts = &r->caller.attribution;
    struct view_path path;
    struct buf list;

    buf_init(&list, CMD_CHILD_BYTES_MAX);
    (void)view_path_find(r->view, k, facts, SLICE(""), SLICE(""), &path);
    for (size_t i = 0; i < path.n; i++) {
        const struct spec_budget *b = &path.budgets[i]->spec;
        /* An amount in a rate card's prices cannot be set aside from a budget of our cost. */
        if (b->unit == UNIT_USD && b->mode == SPEC_MODE_HARD &&
            !view_hides_amounts(r->view, k, budget_counted(b))) {
            record_add_text(&list, path.budgets[i]->name);
        }
    }
    q->cmd.budgets = keys_keep_list(r, &list);
    /* Any further aliases are looked up when the child is used. */
    for (size_t i = 0; i < facts->n_aliases && i < VIEW_ALIASES_MAX + CMD_PERSON_ALIASES; i++) {
        record_add_text(&list, facts->aliases[i]);
    }
    if (facts->n_aliases == 0 && r->caller.subject.n > 0 &&
        view_personal_is_unconfirmed(k, r->caller.subject)) {
        record_add_text(&list, r->caller.subject); /* See view_personal_marks_child(). */
    }
    q->cmd.aliases = keys_keep_list(r, &list);
    buf_deinit(&list);
    return keys_inherit_allowance(r, q, &path);
}

static void keys_attribute(struct req *r)
{
    const struct spec_key *spec = &r->caller.key->spec;
    struct view_facts *facts = &r->caller.attribution;

    facts->user = req_bound_user(r);
    facts->session = spec->pin_session;
    facts->tags = spec->pin_tags;
    facts->n_tags = spec->n_pin_tags;
    view_user_count(r->view, r->caller.key, facts, r->arena);
}

static enum step_result keys_submit(struct req *r)
{
    keys_attribute(r); /* The step before may have read the headers. */
    return keys_inherit(r, r->ctx) ? keys_send_terms(r) : STEP_REFUSED;
}

/* An amount can be set aside only from an instance of a budget with `each` that exists. */
static enum step_result keys_await_each(struct req *r)
{
    const struct keys_request *q = r->ctx;

    keys_attribute(r);
    return q->cmd.terms.set_aside && r->caller.key->child == NULL ? req_each_unpaid(r) : STEP_NEXT;
}

static void keys_cancel_each(struct req *r)
{
    req_each_step.cancel(r);
}

static enum step_result keys_create(struct req *r)
{
    static const struct req_step steps[] = {
        {"each", .run = keys_await_each, .cancel = keys_cancel_each},
        {"child key", .run = keys_submit, .cancel = keys_cancel},
    };
    struct keys_request *q = keys_begin(r, CHILD_CREATE);

    if (!keys_read_body(r, q) || !keys_check_rights(r, q) || !keys_check_lists(r, &q->cmd.terms)) {
        return STEP_REFUSED;
    }
    return req_continue_with(r, steps);
}

/* --- the other requests --- */

static enum step_result keys_list(struct req *r)
{
    const struct slice query = exchange_request(r->exchange)->query;
    struct keys_request *q = keys_begin(r, CHILD_REVOKE);

    if (query.n > 0) {
        q->cmd.id =
            slice_starts(query, SLICE("after=")) ? slice_of(query.p + 6, query.n - 6) : query;
        if (!slice_starts(query, SLICE("after=")) || child_no_of_id(q->cmd.id) == 0) {
            return req_fail(r, 400, "invalid_request",
                            "The only parameter is after, the id of the last child key listed.");
        }
    }
    return keys_send(r, CHILD_CALL_LIST);
}

static enum step_result keys_get(struct req *r)
{
    (void)keys_begin(r, CHILD_REVOKE);
    return keys_send(r, CHILD_CALL_GET);
}

static enum step_result keys_parts(struct req *r)
{
    keys_begin(r, CHILD_REVOKE)->wants_parts = true;
    return exchange_request(r->exchange)->query.n > 0
               ? req_fail(r, 400, "invalid_request", "This call takes no parameters.")
               : keys_send(r, CHILD_CALL_GET);
}

static enum step_result keys_revoke(struct req *r)
{
    (void)keys_begin(r, CHILD_REVOKE);
    return keys_send(r, CHILD_CALL_CHANGE);
}

static enum step_result keys_top_up(struct req *r)
{
    struct keys_request *q = keys_begin(r, CHILD_TOP_UP);
    const struct view_child *self = r->caller.key->child;

    if (self != NULL && slice_eq(q->cmd.id, self->id)) {
        return req_fail(r, 403, "not_allowed", "Only an ancestor can top up a child key.");
    }
    return keys_read_body(r, q) ? keys_send_terms(r) : STEP_REFUSED;
}

/* A key that may no longer delegate can still read and revoke what it has created. */
#define KEYS_HANDLER(...) \
    {.has_dialect = true, .dialect = DIALECT_OPENAI, .cancel = keys_cancel, __VA_ARGS__}

const struct handler child_key_create_handler =
    KEYS_HANDLER(.check = keys_may_delegate, .run = keys_create);
const struct handler child_key_top_up_handler =
    KEYS_HANDLER(.check = keys_may_delegate, .run = keys_top_up);
const struct handler child_key_list_handler =
    KEYS_HANDLER(.check = keys_check_caller, .run = keys_list);
/* `quoratectl run` calls these even after its key was revoked, which is no error of its program. */
const struct handler child_key_get_handler =
    KEYS_HANDLER(.check = keys_check_caller, .run = keys_get, .unlogged = true);
const struct handler child_key_revoke_handler =
    KEYS_HANDLER(.check = keys_check_caller, .run = keys_revoke, .unlogged = true);
const struct handler child_key_parts_handler =
    KEYS_HANDLER(.check = keys_check_caller, .run = keys_parts, .unlogged = true);

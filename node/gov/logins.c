#include "node/gov/logins.h"

#include "base/check.h"
#include "node/gov/lease/manager.h"
#include "node/gov/lease/worker.h"
#include "raft/cluster/propose.h"

static void login_deliver(struct letter *letter)
{
    struct gov_login *g = CONTAINER_OF(letter, struct gov_login, letter);

    g->cb(g);
}

static void login_answer(struct gov_login *g, int status)
{
    g->status = status;
    g->letter.deliver = login_deliver;
    mailbox_send(g->worker->mailbox, &g->letter);
}

static void login_on_barrier(struct barrier *b, int status)
{
    struct gov_login *g = CONTAINER_OF(b, struct gov_login, barrier);
    struct login_record *wanted = &g->change.record, found;

    if (status != 0 || !logins_find(fsm_logins(consensus_fsm(g->worker->gov->consensus)),
                                    wanted->person, wanted->id, &found)) {
        login_answer(g, status != 0 ? status : Q_ENOTFOUND);
        return;
    }
    found.person = wanted->person;
    found.id = wanted->id;
    found.client = arena_slice(g->arena, found.client);
    found.team = arena_slice(g->arena, found.team);
    found.grant = arena_slice(g->arena, found.grant);
    *wanted = found;
    login_answer(g, 0);
}

static void login_read(struct letter *letter)
{
    struct gov_login *g = CONTAINER_OF(letter, struct gov_login, letter);

    g->barrier = (struct barrier){.cb = login_on_barrier};
    consensus_barrier(g->worker->gov->consensus, &g->barrier);
}

void gov_login_read(struct gov_worker *w, struct gov_login *g, struct arena *a)
{
    g->worker = w;
    g->arena = a;
    g->letter.deliver = login_read;
    mailbox_send(w->shared->mailbox, &g->letter);
}

static bool login_has_changed(struct waitlist_entry *e)
{
    const struct gov_login *g = CONTAINER_OF(e, struct gov_login, wait);
    const struct login_record *seen = &g->change.record;
    struct login_record now;

    return !logins_find(fsm_logins(consensus_fsm(g->worker->gov->consensus)), seen->person,
                        seen->id, &now) ||
           now.version != seen->version;
}

static void login_on_changed(struct waitlist_entry *e, bool has_changed)
{
    (void)has_changed;
    login_answer(CONTAINER_OF(e, struct gov_login, wait), 0);
}

static void login_await(struct letter *letter)
{
    struct gov_login *g = CONTAINER_OF(letter, struct gov_login, letter);

    waitlist_add(&g->worker->shared->waits, &g->wait, g->until_ms, login_has_changed,
                 login_on_changed);
}

void gov_login_await(struct gov_login *g, uint64_t wait_ms)
{
    g->until_ms = loop_now_ms(g->worker->loop) + wait_ms;
    g->letter.deliver = login_await;
    mailbox_send(g->worker->shared->mailbox, &g->letter);
}

static void login_on_result(struct submit *s)
{
    struct gov_login *g = CONTAINER_OF(s, struct gov_login, submit);

    g->change.record.version += s->result.status == 0;
    login_answer(g, s->result.status);
}

/* The team pays for the audit entries, so that its members cannot displace those of admins. */
static void login_write(struct letter *letter)
{
    struct gov_login *g = CONTAINER_OF(letter, struct gov_login, letter);
    struct consensus *c = g->worker->gov->consensus;
    struct cmd cmd = {.type = CMD_LOGIN,
                      .who = g->change.record.person,
                      .team = g->change.record.team,
                      .address = g->address.n <= CMD_ADDRESS_BYTES_MAX ? g->address : SLICE(""),
                      .by = CMD_BY_SELF}; /* The key may have no team. */
    struct buf body;
    int rv;

    buf_init(&body, CMD_LOGIN_BYTES_MAX);
    logins_change_write(&g->change, &body);
    cmd.login = buf_slice(&body);
    g->submit = (struct submit){.needs_leader = true, .follows_hooks = true, .cb = login_on_result};
    rv = body.full ? Q_ETOOBIG : propose_try(c, &g->submit, &cmd, PROPOSE_NUMBERED);
    buf_deinit(&body);
    if (rv != 0) {
        login_answer(g, rv);
    }
}

void gov_login_write(struct gov_worker *w, struct gov_login *g)
{
    g->worker = w;
    g->letter.deliver = login_write;
    mailbox_send(w->shared->mailbox, &g->letter);
}

/* Workers that come and go, and letters to them. */
#include "node/gov/lease/mail.h"

#include "base/mem.h"
#include "node/gov/lease/manager.h"

struct gov_shared *gov_shared_of(struct gov *g)
{
    return &g->shared;
}

struct permit_manager *gov_permits_of(struct gov *g)
{
    return &g->permits;
}

void gov_send_view(struct gov *g, struct gov_worker *w)
{
    struct gov_view_letter *l;

    if (g->view == NULL) {
        return;
    }
    l = mem_zalloc(sizeof *l);
    l->letter.deliver = gov_deliver_view;
    l->worker = w;
    l->view = view_ref(g->view);
    mailbox_send(w->mailbox, &l->letter);
}

void gov_ping_workers(struct gov *g, void (*deliver)(struct letter *l))
{
    LIST_EACH (it, &g->workers) {
        struct gov_ping *p = mem_zalloc(sizeof *p);
        p->worker = LIST_ENTRY(it, struct gov_worker, link);
        p->gov = g;
        p->letter.deliver = deliver;
        p->round = g->ping_round;
        p->inc = g->meta.registered;
        mailbox_send(p->worker->mailbox, &p->letter);
    }
}

void gov_deliver_hello(struct letter *l)
{
    struct gov_ping *p = CONTAINER_OF(l, struct gov_ping, letter);
    struct gov *g = p->worker->gov;

    list_push_back(&g->workers, &p->worker->link);
    g->n_workers++;
    gov_send_view(g, p->worker);
    mem_free(p);
}

void gov_deliver_leave(struct letter *l)
{
    struct gov_ping *p = CONTAINER_OF(l, struct gov_ping, letter);
    struct gov *g = p->worker->gov;

    list_remove(&p->worker->link);
    g->n_workers--;
    /* A ping that is on its way to it is answered all the same: it comes before our letter. */
    p->letter.deliver = gov_deliver_bye;
    mailbox_send(p->worker->mailbox, &p->letter);
}

void gov_deliver_pong(struct letter *l)
{
    struct gov_ping *p = CONTAINER_OF(l, struct gov_ping, letter);
    struct gov *g = p->gov; /* Not the worker's: that may be gone by now. */

    mem_free(p);
    retire_pong(g);
}

void gov_deliver_health(struct letter *l)
{
    struct gov_news *n = CONTAINER_OF(l, struct gov_news, letter);
    struct gov *g = n->gov;

    mem_free(n);
    health_manager_soon(&g->health);
}

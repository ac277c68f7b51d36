#include "node/admin/api/listing.h"

#include "node/admin/api/plan.h"

#define LISTING_STEPS_A_TURN 256

const struct fsm *listing_fsm(const struct call *c)
{
    return c->listing != NULL ? c->listing->clone : plan_fsm(c);
}

static void listing_turn(struct letter *letter)
{
    struct call *c = CONTAINER_OF(letter, struct call, letter);
    struct listing *l = c->listing;
    const char *stop = call_must_stop(c);
    bool goes_on = stop == NULL && (l->end == NULL || (c->exchange != NULL && !c->out.full));

    for (size_t n = 0; goes_on && n < LISTING_STEPS_A_TURN; n++) {
        goes_on = l->step(c);
    }
    if (goes_on) {
        mailbox_send(c->api->mailbox, &c->letter);
        return;
    }
    if (l->end != NULL) {
        l->end(c);
    }
    fsm_free(l->clone);
    c->listing = NULL;
    if (stop != NULL) {
        call_refuse(c, 503, "overloaded", "%s", stop);
    } else if (l->end == NULL) {
        call_to_raft(c, c->run, false);
    } else if (c->out.full) {
        call_refuse(c, 400, "invalid_request",
                    "This list is larger than %u MiB. Read it in pages, with limit and after.",
                    API_ANSWER_BYTES_MAX >> 20);
    } else {
        call_reply(c, 200);
    }
}

void listing_start(struct call *c, struct listing *l, bool (*step)(struct call *c),
                   void (*end)(struct call *c))
{
    l->clone = fsm_clone(consensus_fsm(c->api->cfg.consensus));
    l->step = step;
    l->end = end;
    c->listing = l;
    c->letter.deliver = listing_turn;
    mailbox_send(c->api->mailbox, &c->letter);
}

void listing_search(struct call *c, struct listing *l, bool (*step)(struct call *c),
                    void (*not_found)(struct call *c))
{
    c->run = not_found;
    listing_start(c, l, step, NULL);
}

void listing_open(struct call *c, struct listing *l)
{
    jsonw_init_obj(&l->w, &c->out);
    jsonw_karr(&l->w, "items");
}

void listing_close(struct call *c)
{
    struct listing *l = c->listing;

    jsonw_arr_end(&l->w);
    page_end(&l->page, &l->w);
    jsonw_obj_end(&l->w);
}

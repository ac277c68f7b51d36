/* Tests a webhook with an event that is not part of the event stream. */
#include "node/admin/api/api_i.h"
#include "node/admin/webhooks/hooks.h"
#include "node/admin/webhooks/payload.h"

#define WEBHOOKS_CODE_BYTES_MAX 64

static void webhooks_answer(struct call *c, bool good, const char *says)
{
    struct jsonw w;

    jsonw_init_obj(&w, &c->out);
    jsonw_kbool(&w, "good", good);
    jsonw_kstr(&w, "says", says);
    jsonw_obj_end(&w);
    call_answer(c, 200);
}

/* Returns Slack's error code, such as no_service, or "". Any other body could repeat the URL. */
static struct slice webhooks_slack_code(const struct post *p)
{
    const struct slice text = slice_trim(buf_slice(&p->answer));

    for (size_t i = 0; i < text.n; i++) {
        if (i == WEBHOOKS_CODE_BYTES_MAX ||
            !((text.p[i] >= 'a' && text.p[i] <= 'z') || text.p[i] == '_')) {
            return SLICE("");
        }
    }
    return text;
}

static const char *webhooks_failure(const struct post *p, struct arena *a)
{
    const struct slice code = webhooks_slack_code(p);

    if (p->status == 0) {
        return arena_printf(a, "the receiver cannot be reached: %s", p->why);
    }
    if (p->status >= 300 && p->status < 400) {
        return arena_printf(a, "the receiver returned a redirect (%d), which is not followed",
                            p->status);
    }
    return code.n > 0 ? arena_printf(a, "Slack returned %d (%.*s)", p->status, SLICE_FMT(code))
                      : arena_printf(a, "the receiver returned %d", p->status);
}

/* Frees @p. Returns NULL if the receiver accepted it. */
static const char *webhooks_end_post(struct post *p, struct arena *a)
{
    const char *failure;

    p->status = payload_status(p->status, buf_slice(&p->answer));
    failure = p->status >= 200 && p->status < 300 ? NULL : webhooks_failure(p, a);
    post_free(p);
    return failure;
}

static void webhooks_send(struct call *c, bool resolves, void (*done)(struct post *p))
{
    const struct hooks_cfg cfg = {.loop = c->api->cfg.loop,
                                  .consensus = c->api->cfg.consensus,
                                  .seal_key = gov_seal_key(c->api->cfg.gov),
                                  .poster = c->api->cfg.poster,
                                  .worker = c->api->cfg.worker,
                                  .version = c->api->cfg.version};
    struct errmsg err = {{0}};
    struct resource webhook;
    int rv;

    if (!fsm_get(consensus_fsm(cfg.consensus), KIND_WEBHOOK, c->wanted, &webhook) ||
        !subtree_shows(c, KIND_WEBHOOK, c->wanted)) {
        call_error(c, 404, "not_found",
                   "Webhook %.*s not found. `quoratectl get webhooks` lists them.",
                   SLICE_FMT(c->wanted));
    } else if ((rv = hooks_test(&cfg, &webhook, resolves, done, c, &err)) != 0) {
        webhooks_answer(c, rv == Q_ENOTFOUND,
                        rv == Q_ENOTFOUND ? "the receiver accepted a test event" : err.text);
    }
}

static void webhooks_on_resolved(struct post *p)
{
    struct call *c = p->owner;
    const char *failure = webhooks_end_post(p, &c->arena);

    webhooks_answer(c, failure == NULL,
                    failure == NULL
                        ? "the receiver accepted a test incident and its resolution"
                        : arena_printf(&c->arena, "the test incident is still open: %s", failure));
}

static void webhooks_on_response(struct post *p)
{
    struct call *c = p->owner;
    const char *failure = webhooks_end_post(p, &c->arena);

    if (failure != NULL) {
        webhooks_answer(c, false, failure);
    } else {
        webhooks_send(c, true, webhooks_on_resolved);
    }
}

void webhooks_test(struct call *c)
{
    webhooks_send(c, false, webhooks_on_response);
}

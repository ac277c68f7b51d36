#include "node/http/client/post.h"

#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "base/http/date.h"
#include "base/mem.h"

static const struct fetch_timeouts post_timeouts = {
    .connect_ms = 5000, .first_byte_ms = 10000, .idle_ms = 5000, .total_ms = 20000};

void poster_init(struct poster *p, struct upstream *u, struct mailbox *back)
{
    *p = (struct poster){.upstream = u, .back = back};
    list_init(&p->posts);
}

static void post_deliver_done(struct letter *l)
{
    struct post *p = CONTAINER_OF(l, struct post, letter);

    p->done(p);
}

/* The only way a post ends on the worker. */
static void post_end(struct post *p)
{
    list_remove(&p->link);
    p->fetch = NULL;
    p->letter.deliver = post_deliver_done;
    mailbox_send(p->poster->back, &p->letter);
}

void poster_cancel(struct poster *p)
{
    while (!list_empty(&p->posts)) {
        struct post *post = LIST_FIRST(&p->posts, struct post, link);
        fetch_cancel(post->fetch);
        post->status = 0;
        (void)snprintf(post->why, sizeof post->why, "this node is stopping");
        post_end(post);
    }
}

static void post_on_head(struct fetch *f, int status, const struct headers *h)
{
    const struct slice retry_after = slice_trim(headers_get(h, "retry-after"));
    const int64_t now_ms = clock_wall_ms(clock_system());
    struct post *p = fetch_owner(f);
    uint64_t seconds;
    int64_t at_ms;

    p->status = status;
    if (p->on_head != NULL) {
        p->on_head(p, h);
    }
    if (http_date_parse(slice_trim(headers_get(h, "date")), 0, &p->date_ms) != 0) {
        p->date_ms = 0;
    }
    if (scan_u64(retry_after, UINT32_MAX, &seconds) == 0) {
        p->retry_after_ms = seconds * 1000;
    } else if (retry_after.n > 0 && http_date_parse(retry_after, now_ms, &at_ms) == 0) {
        at_ms -= p->date_ms > 0 ? p->date_ms : now_ms;
        p->retry_after_ms = at_ms > 0 ? (uint64_t)at_ms : 0;
    }
}

static void post_on_body(struct fetch *f, struct block *block, const char *bytes, size_t n)
{
    struct post *p = fetch_owner(f);

    (void)block;
    p->got += n;
    if (p->on_bytes != NULL) {
        p->on_bytes(p, slice_of(bytes, n));
    }
    if (p->keeps && p->got <= p->answer_max) {
        buf_add(&p->answer, bytes, n);
    }
    if (p->got > p->answer_max) {
        fetch_cancel(f);
        post_end(p);
    }
}

static void post_on_end(struct fetch *f)
{
    struct post *p = fetch_owner(f);

    p->whole = true;
    post_end(p);
}

static void post_on_fail(struct fetch *f, const struct fetch_failure *why)
{
    struct post *p = fetch_owner(f);

    if (p->status == 0) { /* What was answered counts, also when its body was cut. */
        p->failure = why->status;
        (void)snprintf(p->why, sizeof p->why, "%s", why->why);
    }
    post_end(p);
}

static const struct fetch_ops post_ops = {.on_head = post_on_head,
                                          .on_body = post_on_body,
                                          .on_end = post_on_end,
                                          .on_fail = post_on_fail};

static void post_deliver_send(struct letter *l)
{
    struct post *p = CONTAINER_OF(l, struct post, letter);
    struct fetch_request q = {.method = slice_str(p->method), .headers = &p->headers};
    struct chunkq body;

    chunkq_init(&body);
    chunkq_add_copy(&body, p->body.p, p->body.n);
    q.origin = (struct origin){.https = p->url.https,
                               .host = p->url.host,
                               .port = p->url.port,
                               .tls = p->tls,
                               .proxy = p->proxy,
                               .allow_private = p->allow_private};
    q.target = p->url.path[0] != 0 ? slice_str(p->url.path) : SLICE("/");
    if (p->rest[0] != 0) {
        q.target = slice_str(arena_join(&p->arena, slice_str(p->url.path), slice_str(p->rest)));
    }
    q.body = strcmp(p->method, "GET") != 0 ? &body : NULL;
    q.timeouts = post_timeouts;
    if (p->total_ms > 0) {
        q.timeouts.total_ms = p->total_ms;
    }
    list_push_back(&p->poster->posts, &p->link);
    p->fetch = fetch_start(p->poster->upstream, &q, &post_ops, p);
    chunkq_deinit(&body);
}

struct post *post_new(struct poster *poster, void (*done)(struct post *p), void *owner)
{
    struct post *p = mem_zalloc(sizeof *p);

    p->poster = poster;
    p->done = done;
    p->owner = owner;
    p->method = "POST";
    p->rest = "";
    p->answer_max = POST_ANSWER_BYTES_MAX;
    buf_init(&p->answer, SIZE_MAX); /* answer_max bounds it. */
    arena_init(&p->arena, NULL);
    headers_init(&p->headers, &p->arena);
    return p;
}

void post_send(struct post *p, struct mailbox *worker)
{
    p->letter.deliver = post_deliver_send;
    mailbox_send(worker, &p->letter);
}

void post_free(struct post *p)
{
    tls_ctx_unref(p->tls);
    mem_wipe(p->answer.p, p->answer.n);
    buf_deinit(&p->answer);
    arena_deinit(&p->arena);
    mem_free(p);
}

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
    p->letter.deliver = post_deliver_done;
    mailbox_send(p->poster->back, &p->letter);
}

void poster_cancel(struct poster *p)
{
    while (!list_empty(&p->posts)) {
        struct post *post = LIST_FIRST(&p->posts, struct post, link);
        whole_fetch_cancel(&post->fetch, "this node is stopping");
        post->status = 0;
        (void)snprintf(post->why, sizeof post->why, "this node is stopping");
        post_end(post);
    }
}

static bool post_on_head(struct whole_fetch *f, const struct headers *h)
{
    const struct slice retry_after = slice_trim(headers_get(h, "retry-after"));
    const int64_t now_ms = clock_wall_ms(clock_system());
    struct post *p = CONTAINER_OF(f, struct post, fetch);
    uint64_t seconds;
    int64_t at_ms;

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
    return true;
}

static bool post_on_bytes(struct whole_fetch *f, struct slice bytes)
{
    struct post *p = CONTAINER_OF(f, struct post, fetch);

    p->got += bytes.n;
    if (p->on_bytes != NULL) {
        p->on_bytes(p, bytes);
    }
    return p->got <= p->answer_max;
}

static void post_on_done(struct whole_fetch *f)
{
    struct post *p = CONTAINER_OF(f, struct post, fetch);

    p->status = f->status;
    p->whole = f->error == 0;
    if (p->status == 0) { /* A status counts even if the body was cut. */
        p->failure = f->error;
        (void)snprintf(p->why, sizeof p->why, "%.*s", (int)sizeof p->why - 1, f->why.text);
    }
    post_end(p);
}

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
    p->fetch = (struct whole_fetch){.body = p->keeps ? &p->answer : NULL,
                                    .on_head = post_on_head,
                                    .on_bytes = post_on_bytes,
                                    .done = post_on_done};
    whole_fetch_start(&p->fetch, p->poster->upstream, &q);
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

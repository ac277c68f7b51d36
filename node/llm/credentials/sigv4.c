#include "node/llm/credentials/sigv4.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/mem.h"
#include "base/text/percent.h"
#include "base/text/split.h"

#define SIGV4_TEXT_BYTES_MAX 65536
#define SIGV4_DAY_CHARS      8
#define SIGV4_ALWAYS         "content-type;host;x-amz-content-sha256;x-amz-date"

void sigv4_date(int64_t now_ms, char out[SIGV4_DATE_BYTES])
{
    struct civil c;

    civil_from_ms(now_ms, &c);
    (void)snprintf(out, SIGV4_DATE_BYTES, "%04u%02u%02uT%02u%02u%02uZ", (unsigned)c.year % 10000,
                   (unsigned)c.month % 100, (unsigned)c.day % 100, (unsigned)c.hour % 100,
                   (unsigned)c.minute % 100, (unsigned)c.second % 100);
}

static const char *sigv4_signed(const struct sigv4 *q, struct slice session)
{
    if (q->operation != NULL) {
        return session.n > 0 ? SIGV4_ALWAYS ";x-amz-security-token;x-amz-target"
                             : SIGV4_ALWAYS ";x-amz-target";
    }
    return session.n > 0 ? SIGV4_ALWAYS ";x-amz-security-token" : SIGV4_ALWAYS;
}

struct sigv4_param {
    struct slice name, value;
};

static int sigv4_order(const void *a, const void *b)
{
    const struct sigv4_param *x = a, *y = b;
    const int order = slice_cmp(x->name, y->name);

    return order != 0 ? order : slice_cmp(x->value, y->value);
}

static struct slice sigv4_escape(struct slice text, struct arena *a)
{
    return percent_encode_copy(a, percent_decode(a, text), PERCENT_UNRESERVED);
}

struct slice sigv4_query(struct slice query, struct arena *a)
{
    struct sigv4_param *params = arena_alloc(a, (query.n / 2 + 1) * sizeof *params);
    struct slice text;
    struct buf out;
    size_t n = 0;

    buf_init(&out, 4 * query.n + 1);
    while (query.n > 0) {
        struct slice value = split_next(&query, '&');
        if (value.n > 0) {
            params[n].name = sigv4_escape(split_next(&value, '='), a);
            params[n++].value = sigv4_escape(value, a);
        }
    }
    qsort(params, n, sizeof *params, sigv4_order);
    for (size_t i = 0; i < n; i++) {
        buf_printf(&out, "%s%.*s=%.*s", i > 0 ? "&" : "", SLICE_FMT(params[i].name),
                   SLICE_FMT(params[i].value));
    }
    text = arena_slice(a, buf_slice(&out));
    buf_deinit(&out);
    return text;
}

void sigv4_canonical(const struct sigv4 *q, struct slice session, struct buf *out)
{
    char date[SIGV4_DATE_BYTES], body[2 * SHA256_BYTES + 1];

    sigv4_date(q->now_ms, date);
    hex_encode(q->body, sizeof q->body, body);
    buf_printf(out, "%s\n", q->method != NULL ? q->method : "POST");
    /* Every service except S3 requires the escaped path to be escaped again. */
    percent_encode(out, q->target, PERCENT_UNRESERVED "/");
    buf_add_u8(out, '\n');
    buf_add_slice(out, q->query);
    buf_printf(out, "\ncontent-type:%.*s\nhost:%.*s\nx-amz-content-sha256:%s\nx-amz-date:%s\n",
               SLICE_FMT(q->content_type), SLICE_FMT(q->host), body, date);
    if (session.n > 0) {
        buf_add_str(out, "x-amz-security-token:");
        buf_add_slice(out, session);
        buf_add_u8(out, '\n');
    }
    if (q->operation != NULL) {
        buf_printf(out, "x-amz-target:%s\n", q->operation);
    }
    buf_printf(out, "\n%s\n%s", sigv4_signed(q, session), body);
}

static void sigv4_scope(const struct sigv4 *q, struct buf *out)
{
    char date[SIGV4_DATE_BYTES];

    sigv4_date(q->now_ms, date);
    buf_printf(out, "%.*s/%.*s/%.*s/aws4_request", SIGV4_DAY_CHARS, date, SLICE_FMT(q->region),
               SLICE_FMT(q->service));
}

void sigv4_string_to_sign(const struct sigv4 *q, struct slice canonical, struct buf *out)
{
    char date[SIGV4_DATE_BYTES], text[2 * SHA256_BYTES + 1];
    uint8_t hash[SHA256_BYTES];

    crypto_sha256(canonical, hash);
    hex_encode(hash, sizeof hash, text);
    sigv4_date(q->now_ms, date);
    buf_printf(out, "AWS4-HMAC-SHA256\n%s\n", date);
    sigv4_scope(q, out);
    buf_printf(out, "\n%s", text);
}

void sigv4_derive(const struct sigv4 *q, struct slice secret,
                  uint8_t ret[SIGV4_STEPS][SHA256_BYTES])
{
    char date[SIGV4_DATE_BYTES];
    struct buf first;

    sigv4_date(q->now_ms, date);
    buf_init(&first, SIGV4_TEXT_BYTES_MAX);
    buf_add_str(&first, "AWS4");
    buf_add_slice(&first, secret);
    crypto_hmac_sha256(first.p, first.n, slice_of(date, SIGV4_DAY_CHARS), ret[0]);
    crypto_hmac_sha256(ret[0], SHA256_BYTES, q->region, ret[1]);
    crypto_hmac_sha256(ret[1], SHA256_BYTES, q->service, ret[2]);
    crypto_hmac_sha256(ret[2], SHA256_BYTES, SLICE("aws4_request"), ret[3]);
    mem_wipe(first.p, first.n);
    buf_deinit(&first);
}

void sigv4_sign(const struct sigv4 *q, const struct sigv4_key *key, struct arena *a,
                struct sigv4_headers *ret)
{
    uint8_t steps[SIGV4_STEPS][SHA256_BYTES], mac[SHA256_BYTES];
    char signature[2 * SHA256_BYTES + 1];
    struct buf canonical, text, scope;

    buf_init(&canonical, SIGV4_TEXT_BYTES_MAX);
    buf_init(&text, SIGV4_TEXT_BYTES_MAX);
    buf_init(&scope, SIGV4_TEXT_BYTES_MAX);
    sigv4_date(q->now_ms, ret->date);
    hex_encode(q->body, sizeof q->body, ret->body);
    sigv4_canonical(q, key->session, &canonical);
    sigv4_string_to_sign(q, buf_slice(&canonical), &text);
    sigv4_derive(q, key->secret, steps);
    crypto_hmac_sha256(steps[SIGV4_STEPS - 1], SHA256_BYTES, buf_slice(&text), mac);
    hex_encode(mac, sizeof mac, signature);
    sigv4_scope(q, &scope);
    ret->authorization = arena_printf(
        a, "AWS4-HMAC-SHA256 Credential=%.*s/%.*s, SignedHeaders=%s, Signature=%s",
        SLICE_FMT(key->id), SLICE_FMT(buf_slice(&scope)), sigv4_signed(q, key->session), signature);
    mem_wipe(steps, sizeof steps);
    buf_deinit(&canonical);
    buf_deinit(&text);
    buf_deinit(&scope);
}

void sigv4_set_headers(const struct sigv4_headers *s, const struct sigv4_key *key,
                       struct headers *h)
{
    headers_set(h, "x-amz-date", slice_str(s->date));
    headers_set(h, "x-amz-content-sha256", slice_str(s->body));
    if (key->session.n > 0) {
        headers_set(h, "x-amz-security-token", key->session);
    }
    headers_set(h, "authorization", slice_str(s->authorization));
}

/* What is the same for all vendors: headers that may pass, statuses, retry-after. */
#include "node/llm/provider/provider.h"

#include <string.h>

#include "base/body/body.h"
#include "base/body/plain.h"
#include "base/check.h"
#include "base/http/date.h"
#include "base/mem.h"
#include "node/llm/dialect/error_read.h"
#include "node/llm/provider/provider_util.h"

#define RETRY_AFTER_MAX_S 300

const struct provider *provider_by_dialect(enum dialect d)
{
    switch (d) {
    case DIALECT_OPENAI:
        return &provider_openai;
    case DIALECT_ANTHROPIC:
        return &provider_anthropic;
    case DIALECT_RESPONSES:
        return &provider_responses;
    case DIALECT_GEMINI:
        return &provider_gemini;
    case DIALECT_BEDROCK:
        return &provider_bedrock;
    case DIALECT_N_:
        break;
    }
    UNREACHABLE();
}

/* --- requests --- */

/* Never toward a provider: credentials and identity of the caller, what belongs to this hop, what
 * is ours. */
static bool provider_withholds(struct slice name)
{
    static const struct slice names[] = {
        SLICE_INIT("authorization"),   SLICE_INIT("x-api-key"),
        SLICE_INIT("x-goog-api-key"),  SLICE_INIT("api-key"),
        SLICE_INIT("cookie"),          SLICE_INIT("host"),
        SLICE_INIT("content-length"),  SLICE_INIT("content-encoding"),
        SLICE_INIT("accept-encoding"), SLICE_INIT("openai-organization"),
        SLICE_INIT("openai-project"),  SLICE_INIT("expect"),
        SLICE_INIT("forwarded"),       SLICE_INIT("via"),
        SLICE_INIT("traceparent"),     SLICE_INIT("tracestate"),
        SLICE_INIT("content-type"),    SLICE_INIT("accept"),
        SLICE_INIT("x-real-ip"),       SLICE_INIT("origin"),
        SLICE_INIT("referer")};

    return slice_is_among(name, names, ARRAY_LEN(names)) || header_is_hop_by_hop(name) ||
           slice_starts(name, SLICE("x-quorate-")) || slice_starts(name, SLICE("x-forwarded-")) ||
           slice_starts(name, SLICE("cf-")) || slice_starts(name, SLICE("sec-")) ||
           /* What clients say to a gateway: our own key, too. */
           slice_starts(name, SLICE("x-portkey-")) || slice_starts(name, SLICE("helicone-")) ||
           slice_starts(name, SLICE("x-litellm-"));
}

void provider_forward_headers(struct headers *out, const struct headers *client, bool stream)
{
    bool named = headers_connection_names(client);

    headers_add_static(out, SLICE("content-type"), SLICE("application/json"));
    headers_add_static(out, SLICE("accept"),
                       stream ? SLICE("text/event-stream") : SLICE("application/json"));
    headers_add_static(out, SLICE("accept-encoding"), SLICE("identity"));
    for (size_t i = 0; i < client->n; i++) {
        if (!provider_withholds(client->v[i].name) &&
            !(named && headers_connection_has(client, client->v[i].name))) {
            headers_add_static(out, client->v[i].name, client->v[i].value);
        }
    }
}

/* --- answers --- */

void provider_response_headers(const struct headers *upstream, struct slice secret,
                               struct headers *out)
{
    static const struct slice dropped[] = {SLICE_INIT("set-cookie"),
                                           SLICE_INIT("content-length"),
                                           SLICE_INIT("date"),
                                           SLICE_INIT("server"),
                                           SLICE_INIT("via"),
                                           SLICE_INIT("alt-svc"),
                                           SLICE_INIT("strict-transport-security"),
                                           SLICE_INIT("nel"),
                                           SLICE_INIT("report-to"),
                                           SLICE_INIT("retry-after"),
                                           SLICE_INIT("x-should-retry")};

    bool named = headers_connection_names(upstream);

    for (size_t i = 0; i < upstream->n; i++) {
        const struct header *h = &upstream->v[i];
        bool drop = slice_is_among(h->name, dropped, ARRAY_LEN(dropped)) ||
                    header_is_hop_by_hop(h->name) || slice_starts(h->name, SLICE("x-ratelimit-")) ||
                    slice_starts(h->name, SLICE("anthropic-ratelimit-")) ||
                    slice_starts(h->name, SLICE("ratelimit")) ||
                    slice_starts(h->name, SLICE("x-quorate-")) ||
                    slice_starts(h->name, SLICE("cf-")) ||
                    slice_starts(h->name, SLICE("anthropic-organization")) ||
                    slice_starts(h->name, SLICE("openai-organization")) ||
                    slice_starts(h->name, SLICE("openai-project")) ||
                    (named && headers_connection_has(upstream, h->name));
        if (secret.n > 0 && h->value.n >= secret.n && slice_search(h->value, secret) < h->value.n) {
            continue;
        }
        if (slice_eq(h->name, SLICE("x-request-id")) || slice_eq(h->name, SLICE("request-id"))) {
            headers_set(out, "x-quorate-upstream-request-id", h->value);
        } else if (!drop) {
            headers_add_static(out, h->name, h->value);
        }
    }
}

bool provider_content_ok(const struct headers *h)
{
    struct slice encoding = headers_get(h, "content-encoding");

    return encoding.n == 0 || slice_ieq(encoding, SLICE("identity"));
}

static bool provider_says(struct slice body, const char *const *words, size_t n)
{
    char *space = mem_alloc(body.n + 1);
    const struct slice text = body_plain_ascii(body, space, body.n);
    bool says = false;

    for (size_t i = 0; i < n && !says; i++) {
        says = slice_search(text, slice_str(words[i])) < text.n;
    }
    mem_free(space);
    return says;
}

/* Words by which vendors say that the account, not the moment, is the trouble. */
static bool provider_says_quota(struct slice body)
{
    static const char *const words[] = {
        "insufficient_quota",
        "credit_balance_exhausted",
        "spend_limit",
        "billing_hard_limit_reached",
        "billing_not_active",
        "credit balance is too low",
        "exceeded your current quota",
        "reached your specified API usage limits", /* Anthropic, as a 400. */
        "reached your specified workspace API usage limits"};

    return provider_says(body, words, ARRAY_LEN(words));
}

#define PROVIDER_WORDS_BYTES 128

static void provider_add_words(void *words, struct slice piece)
{
    struct buf *b = words;

    buf_add(b, piece.p, piece.n < b->cap - b->n ? piece.n : b->cap - b->n);
}

/* Returns the start of the first member @key, if that is a string. @body may be cut. */
static struct slice provider_member(struct slice body, const char *key,
                                    char space[PROVIDER_WORDS_BYTES])
{
    struct buf words;
    size_t n;

    buf_init(&words, PROVIDER_WORDS_BYTES);
    body_string_each(body_find(body_of_text(body), key, NULL, NULL), provider_add_words, &words);
    n = words.n;
    if (n > 0) {
        memcpy(space, words.p, n);
    }
    buf_deinit(&words);
    return slice_of(space, n);
}

/* A 400 repeats what the client sent ("Unknown parameter: spend_limit"), and no client may make a
 * key rest: only codes count, and how the vendor's own sentence begins. */
static enum provider_verdict provider_blames_account(struct slice body)
{
    static const struct {
        const char *begins;
        enum provider_verdict verdict;
    } sentences[] = {
        {"Your credit balance is too low", PROVIDER_QUOTA},
        {"You have reached your specified API usage limits", PROVIDER_QUOTA},
        {"You have reached your specified workspace API usage limits", PROVIDER_QUOTA},
        {"You exceeded your current quota", PROVIDER_QUOTA},
        {"Incorrect API key provided", PROVIDER_AUTH}, /* xAI */
        {"API key not valid", PROVIDER_AUTH},          /* Gemini, also in OpenAI's format. */
    };
    char space[PROVIDER_WORDS_BYTES];
    struct slice said;

    if (slice_eq(provider_member(body, "reason", space), SLICE("API_KEY_INVALID"))) {
        return PROVIDER_AUTH;
    }
    if (provider_says_quota(provider_member(body, "code", space)) ||
        provider_says_quota(provider_member(body, "type", space))) {
        return PROVIDER_QUOTA;
    }
    said = provider_member(body, "message", space);
    said = said.n > 0 ? said : provider_member(body, "error", space);
    if (provider_says(body, (const char *const[]){": Extra inputs"}, 1)) {
        return PROVIDER_CLIENT_ERROR; /* Anthropic begins this one with the client's field. */
    }
    for (size_t i = 0; i < ARRAY_LEN(sentences); i++) {
        if (slice_starts(said, slice_str(sentences[i].begins))) {
            return sentences[i].verdict;
        }
    }
    return PROVIDER_CLIENT_ERROR;
}

/* Words by which they say that they have no such model, where they do not answer 404; or that what
 * the request goes on from lies with another account. */
static bool provider_says_no_model(struct slice body)
{
    static const char *const words[] = {"model_not_found", "invalid_model", "Model Not Exist",
                                        "previous_response_not_found"};

    return provider_says(body, words, ARRAY_LEN(words));
}

enum provider_verdict provider_classify(const struct provider *p, int status,
                                        const struct headers *h, struct slice body)
{
    enum provider_verdict blamed;

    (void)h;
    if (status >= 200 && status < 300) {
        return PROVIDER_OK;
    }
    if (status < 400) {
        return PROVIDER_BAD; /* Redirects are not followed. */
    }
    switch (status) {
    case 401:
        return PROVIDER_AUTH;
    case 403:
        return provider_says_quota(body) ? PROVIDER_QUOTA : PROVIDER_FORBIDDEN;
    case 402:
        return PROVIDER_QUOTA;
    case 429:
        /* Google calls each of its rates a quota, in OpenAI's format too. */
        return p->dialect != DIALECT_GEMINI && provider_says_quota(body) &&
                       slice_search(body, SLICE("RESOURCE_EXHAUSTED")) == body.n
                   ? PROVIDER_QUOTA
                   : PROVIDER_RATE_LIMITED;
    case 407: /* A proxy on the way; the request itself is fine. */
    case 408:
    case 409:
    case 424: /* Bedrock, of a model that failed. */
    case 425:
        return PROVIDER_FAILED;
    case 503:
    case 529:
        return PROVIDER_OVERLOADED;
    case 404:
        return PROVIDER_NO_MODEL;
    default:
        break;
    }
    blamed = status == 400 ? provider_blames_account(body) : PROVIDER_CLIENT_ERROR;
    if (blamed != PROVIDER_CLIENT_ERROR) {
        return blamed;
    }
    if (status == 400 && provider_says_no_model(body)) {
        return PROVIDER_NO_MODEL;
    }
    if (status <= 500 && error_is_too_long(body)) { /* llama.cpp and Ollama also use 500. */
        return PROVIDER_TOO_LONG;
    }
    if (status < 500 && error_is_filtered(body)) {
        return PROVIDER_FILTERED;
    }
    return status < 500 ? PROVIDER_CLIENT_ERROR : PROVIDER_FAILED;
}

static int64_t provider_clamp_ms(int64_t ms)
{
    if (ms < 0) {
        return 0;
    }
    return ms < RETRY_AFTER_MAX_S * 1000 ? ms : RETRY_AFTER_MAX_S * 1000;
}

int64_t provider_retry_after_ms(const struct headers *h, int64_t now_ms)
{
    struct slice s = slice_trim(headers_get(h, "retry-after"));
    int64_t ms = http_delay_ms(slice_trim(headers_get(h, "retry-after-ms")), 1);
    int64_t at_ms, base_ms;

    ms = ms >= 0 ? ms : http_delay_ms(s, 1000);
    if (ms >= 0) {
        return provider_clamp_ms(ms);
    }
    if (http_date_parse(s, now_ms, &at_ms) != 0) {
        return -1;
    }
    if (http_date_parse(slice_trim(headers_get(h, "date")), now_ms, &base_ms) != 0) {
        base_ms = now_ms;
    }
    return provider_clamp_ms(at_ms - base_ms);
}

#include "node/endpoints/oauth/page.h"

#include "base/crypto.h"
#include "base/text/html.h"

#define PAGE_BYTES (256u << 10)
#define PAGE_STYLE                                                                \
    ":root{color-scheme:light dark}"                                              \
    "body{font:16px/1.5 system-ui,sans-serif;margin:0;padding:12vh 1.25rem 2rem}" \
    "main{max-width:27rem;margin:auto;overflow-wrap:anywhere}"                    \
    "h1{font-size:1.4rem;margin:0 0 1rem}"                                        \
    "label{display:block;margin:1rem 0;font-weight:600}"                          \
    "input,select,button{font:inherit;padding:.5rem .75rem;border-radius:.4rem;"  \
    "border:1px solid GrayText;box-sizing:border-box}"                            \
    "input,select{display:block;width:100%;margin-top:.25rem;font-weight:400}"    \
    "input{font-family:ui-monospace,monospace;letter-spacing:.1em}"               \
    "button{margin:.5rem .5rem 0 0;min-width:7rem;cursor:pointer;color:#fff;"     \
    "background:#2f5bd8;border-color:#2f5bd8}"                                    \
    "button.secondary{color:inherit;background:none;border-color:GrayText}"       \
    ".note{font-size:.875rem}.error{border-left:.25rem solid #d33;padding-left:.75rem}"

void page_add(struct buf *page, const char *markup, ...)
{
    va_list texts;

    va_start(texts, markup);
    for (const char *slot; (slot = strstr(markup, "%s")) != NULL; markup = slot + 2) {
        buf_add(page, markup, (size_t)(slot - markup));
        html_add_text(page, va_arg(texts, struct slice));
    }
    va_end(texts);
    buf_add_str(page, markup);
}

void page_open(struct buf *page, const char *title)
{
    buf_init(page, PAGE_BYTES);
    buf_add_str(page, "<!doctype html><html lang=\"en\"><meta charset=\"utf-8\">"
                      "<meta name=\"viewport\" content=\"width=device-width,initial-scale=1\">"
                      "<style>" PAGE_STYLE "</style>");
    page_add(page, "<title>%s - Quorate</title><main><h1>%s</h1>", slice_str(title),
             slice_str(title));
}

/* A policy cannot name an IPv6 address or an application's URI, so those get their scheme. */
static const char *page_source(struct slice target, struct arena *a)
{
    const char *url = arena_strdup(a, target);
    const size_t scheme = strspn(url, "abcdefghijklmnopqrstuvwxyz0123456789+-.");
    size_t end = scheme + 3;

    if (scheme == 0 || url[scheme] != ':') {
        return "";
    }
    if (slice_starts(target, SLICE("http://")) || slice_starts(target, SLICE("https://"))) {
        end += strspn(url + end, "abcdefghijklmnopqrstuvwxyz0123456789-.:");
        if (end > scheme + 3 && (url[end] == 0 || url[end] == '/' || url[end] == '?')) {
            return arena_printf(a, " %.*s", (int)end, url);
        }
    }
    return arena_printf(a, " %.*s:", (int)scheme, url);
}

void page_send(struct visit *v, int status, struct buf *page, struct slice form_target)
{
    uint8_t hash[SHA256_BYTES];
    struct buf style;

    buf_init(&style, 2 * sizeof hash);
    crypto_sha256(SLICE(PAGE_STYLE), hash);
    base64_encode(slice_of((const char *)hash, sizeof hash), &style);
    headers_add_str(&v->headers, "content-security-policy",
                    arena_printf(&v->arena,
                                 "default-src 'none'; style-src 'sha256-%.*s'; form-action "
                                 "'self'%s; base-uri 'none'; frame-ancestors 'none'",
                                 (int)style.n, style.p, page_source(form_target, &v->arena)));
    headers_add_str(&v->headers, "x-frame-options", "DENY");
    buf_deinit(&style);
    buf_add_str(page, "</main></html>\n");
    visit_reply(v, status, "text/html; charset=utf-8", buf_slice(page));
    buf_deinit(page);
}

void page_message(struct visit *v, int status, const char *title, const char *text)
{
    struct buf page;

    page_open(&page, title);
    page_add(&page, "<p>%s</p>", slice_str(text));
    page_send(v, status, &page, SLICE(""));
}

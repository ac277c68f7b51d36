#include "node/pipeline/request/declared.h"

#include <stdlib.h>

#define DECLARED_S_MAX 86400 /* No wait of the gateway is that long. */

static uint64_t declared_ms(struct slice value)
{
    char text[32], *end;
    double s;

    if (!slice_copy_str(value, text, sizeof text)) {
        return 0;
    }
    s = strtod(text, &end);
    return *end == '\0' && s >= 0.001 && s <= DECLARED_S_MAX ? (uint64_t)(s * 1000) : 0;
}

uint64_t declared_timeout_ms(const struct headers *h)
{
    /* Those of OpenAI's and Anthropic's SDKs for Python, of their others, and of Google's. */
    const struct slice names[] = {SLICE("x-stainless-read-timeout"), SLICE("x-stainless-timeout"),
                                  SLICE("x-server-timeout")};
    uint64_t ms = 0;
    bool has_any = false;

    for (size_t i = 0; i < h->n && !has_any; i++) { /* Every request comes here. */
        has_any = slice_is_among(h->v[i].name, names, countof(names));
    }
    for (size_t i = 0; i < countof(names) && has_any && ms == 0; i++) {
        const struct slice value = headers_find(h, names[i]);

        ms = value.n > 0 ? declared_ms(value) : 0;
    }
    return ms;
}

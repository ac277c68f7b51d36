#include "node/pipeline/request/declared.h"

#include <stdlib.h>

#define DECLARED_S_MAX 86400 /* No wait of the gateway is that long. */

uint64_t declared_timeout_ms(const struct headers *h)
{
    /* Those of OpenAI's and Anthropic's SDKs for Python, of their others, and of Google's. */
    static const char *const names[] = {"x-stainless-read-timeout", "x-stainless-timeout",
                                        "x-server-timeout"};

    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        char text[32], *end;
        double s;

        if (!slice_copy_str(headers_get(h, names[i]), text, sizeof text)) {
            continue;
        }
        s = strtod(text, &end);
        if (*end == '\0' && s >= 0.001 && s <= DECLARED_S_MAX) {
            return (uint64_t)(s * 1000);
        }
    }
    return 0;
}

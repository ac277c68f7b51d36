#include "base/text/html.h"

#include <string.h>

void html_add_text(struct buf *out, struct slice text)
{
    for (size_t i = 0; i < text.n; i++) {
        const unsigned char c = (unsigned char)text.p[i];
        if (c < ' ' || strchr("&<>\"'", c) != NULL) {
            buf_printf(out, "&#%u;", c);
        } else {
            buf_add_u8(out, c);
        }
    }
}

#include "base/text/controls.h"

static bool controls_is_plain(uint8_t byte)
{
    return (byte >= ' ' && byte < 0x7f) || byte == '\n' || byte == '\t';
}

/* Returns how many bytes follow @lead in UTF-8. */
static uint8_t controls_more_bytes(uint8_t lead)
{
    return lead < 0xc2 || lead > 0xf4 ? 0 : (uint8_t)(1 + (lead >= 0xe0) + (lead >= 0xf0));
}

void controls_escape(struct controls *c, struct slice piece, struct buf *out)
{
    for (size_t i = 0; i < piece.n; i++) {
        const uint8_t byte = (uint8_t)piece.p[i];
        const bool continues = c->left > 0 && (byte & 0xc0) == 0x80;
        /* A terminal that does not use UTF-8 takes a stray byte of that range as a control too. */
        const bool is_c1 = byte >= 0x80 && byte < 0xa0 && (c->has_c2 || !continues);

        if (c->has_c2 && !is_c1) {
            buf_add_u8(out, 0xc2);
        }
        c->left = continues ? (uint8_t)(c->left - 1) : controls_more_bytes(byte);
        c->has_c2 = byte == 0xc2;
        if (c->has_c2 || byte == '\r') {
            continue;
        }
        if (is_c1 || (byte < 0x80 && !controls_is_plain(byte))) {
            buf_printf(out, "\\u%04x", byte);
        } else {
            buf_add_u8(out, byte);
        }
    }
}

void controls_escape_from(struct buf *text, size_t from)
{
    struct buf rest;

    while (from < text->n && controls_is_plain((uint8_t)text->p[from])) {
        from++;
    }
    if (from >= text->n) {
        return;
    }
    buf_init(&rest, text->n - from);
    buf_add(&rest, text->p + from, text->n - from);
    text->n = from;
    controls_escape(&(struct controls){0}, buf_slice(&rest), text);
    buf_deinit(&rest);
}

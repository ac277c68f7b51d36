#include "base/buf.h"

#include <endian.h>
#include <stdio.h>

#include "base/buf_fixed.h"
#include "base/check.h"
#include "base/mem.h"
#include "base/text/format.h"

#define BUF_FIRST_BYTES 256
/* Copying this much into new pages takes about a third of a millisecond. */
#define BUF_INCOMING_COPY_BYTES_MAX (512u << 10)

void buf_init(struct buf *b, size_t cap)
{
    *b = (struct buf){.cap = cap};
}

void buf_init_incoming(struct buf *b, size_t cap)
{
    *b = (struct buf){.cap = cap, .is_incoming = true};
}

void buf_deinit(struct buf *b)
{
    mem_free(b->p);
    *b = (struct buf){.cap = b->cap, .is_incoming = b->is_incoming};
}

void buf_clear(struct buf *b)
{
    b->n = 0;
    b->full = false;
}

char *buf_reserve(struct buf *b, size_t n)
{
    if (n > b->cap - b->n) {
        b->full = true;
        return NULL;
    }
    if (b->alloc - b->n < n || b->p == NULL) {
        size_t want = b->alloc == 0 ? BUF_FIRST_BYTES : b->alloc;
        while (want < b->n + n) {
            want *= 2;
        }
        if (want > b->cap || (want > BUF_INCOMING_COPY_BYTES_MAX && b->is_incoming)) {
            want = b->cap;
        }
        b->p = mem_realloc(b->p, want);
        b->alloc = want;
    }
    return b->p + b->n;
}

void buf_add(struct buf *b, const void *p, size_t n)
{
    if (n == 0 || (n > b->alloc - b->n && buf_reserve(b, n) == NULL)) {
        return;
    }
    memcpy(b->p + b->n, p, n);
    b->n += n;
}

void buf_add_slice(struct buf *b, struct slice s)
{
    buf_add(b, s.p, s.n);
}

void buf_add_str(struct buf *b, const char *s)
{
    buf_add(b, s, strlen(s));
}

static inline void buf_add_le(struct buf *b, uint64_t v, size_t n)
{
    v = htole64(v);
    buf_add_fixed(b, &v, n);
}

void buf_add_u16le(struct buf *b, uint16_t v)
{
    buf_add_le(b, v, 2);
}

void buf_add_u32le(struct buf *b, uint32_t v)
{
    buf_add_le(b, v, 4);
}

void buf_add_u64le(struct buf *b, uint64_t v)
{
    buf_add_le(b, v, 8);
}

void buf_add_u64be(struct buf *b, uint64_t v)
{
    buf_add_le(b, __builtin_bswap64(v), 8);
}

void buf_printf(struct buf *b, const char *fmt, ...)
{
    const size_t cap = b->cap;
    va_list ap;
    char usual[256], *to;
    size_t n;

    va_start(ap, fmt);
    n = format_text(usual, sizeof usual, fmt, ap);
    va_end(ap);
    if (n > b->cap - b->n) {
        b->full = true;
        return;
    }
    /* One more for the 0 that vsnprintf writes; it is not counted. */
    b->cap += cap < SIZE_MAX;
    b->alloc += b->is_borrowed; /* buf_over() has left this byte. */
    to = buf_reserve(b, n + 1);
    b->cap = cap;
    /* The extra byte must not count as room: appends that fit in `alloc` do not check the cap. */
    b->alloc = MIN(b->alloc, b->cap);
    if (n < sizeof usual) {
        memcpy(to, usual, n + 1);
    } else {
        va_start(ap, fmt);
        (void)format_text(to, n + 1, fmt, ap);
        va_end(ap);
    }
    b->n += n;
}

void buf_consume(struct buf *b, size_t n)
{
    ASSERT(n <= b->n);
    b->n -= n;
    if (b->n > 0) {
        memmove(b->p, b->p + n, b->n);
    }
}

char *buf_take(struct buf *b, size_t *ret_n)
{
    char *p = b->p;

    *ret_n = b->n;
    *b = (struct buf){.cap = b->cap, .is_incoming = b->is_incoming};
    return p;
}

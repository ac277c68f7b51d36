#include "base/net/iobuf_i.h"

#include "base/mem.h"
#include "base/net/loop_i.h"
#include "base/net/stream.h"

/* What OpenSSL can write in one call: a flight of handshake messages with long certificate
 * chains. */
#define IOBUF_CIPHER_OUT_BYTES_MAX (4u << 20)
/* With less space left a block is given up: large bodies should not be read in crumbs. */
#define IOBUF_SPACE_BYTES_MIN (STREAM_READ_BYTES / 2)
#define IOBUF_BULK_BYTES      131072

struct iobuf *iobuf_get(struct loop *l)
{
    if (l->iobuf == NULL) {
        l->iobuf = mem_zalloc(sizeof *l->iobuf);
        buf_init(&l->iobuf->cipher_out, IOBUF_CIPHER_OUT_BYTES_MAX);
        l->iobuf->usual.cap = STREAM_READ_BYTES;
        l->iobuf->bulk.cap = IOBUF_BULK_BYTES;
    }
    return l->iobuf;
}

void iobuf_free(struct iobuf *io)
{
    if (io == NULL) {
        return;
    }
    buf_deinit(&io->cipher_out);
    block_unref(io->usual.block);
    block_unref(io->bulk.block);
    mem_wipe(io->gather, sizeof io->gather);
    mem_free(io);
}

char *iobuf_space(struct iobuf_block *b, size_t *ret_n)
{
    if (b->block != NULL && block_is_exclusive(b->block)) {
        b->at = 0; /* Nobody kept anything of it. */
    } else if (b->block == NULL || b->cap - b->at < IOBUF_SPACE_BYTES_MIN) {
        block_unref(b->block);
        b->block = block_new(b->cap);
        b->at = 0;
    }
    *ret_n = b->cap - b->at;
    return b->block->data + b->at;
}

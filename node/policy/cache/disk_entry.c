#include "node/policy/cache/disk_entry.h"

#include <string.h>

#include "base/check.h"

#define DISK_PLAIN_MAX  (CACHE_ENTRY_BYTES + 2 * CACHE_NAME_BYTES + 16)
#define DISK_ZSTD_LEVEL 1
/* A negative level builds no Huffman table, which costs a short entry more than it saves. */
#define DISK_ZSTD_LEVEL_SHORT (-1)
#define DISK_SHORT_BYTES      1024

/* The cost follows the compressed data as a skippable zstd frame, which older versions ignore. */
static const char disk_cost_frame[8] = {0x50, 0x2a, 0x4d, 0x18, 8, 0, 0, 0};
#define DISK_COST_BYTES (sizeof disk_cost_frame + 8)

static uint64_t disk_read_cost(struct slice compressed)
{
    const size_t n = ZSTD_findFrameCompressedSize(compressed.p, compressed.n);
    uint64_t pusd = 0;

    if (ZSTD_isError(n) == 0 && compressed.n - n == DISK_COST_BYTES) {
        memcpy(&pusd, compressed.p + n + sizeof disk_cost_frame, sizeof pusd);
    }
    return pusd;
}

size_t disk_entry_bytes_max(void)
{
    return ZSTD_COMPRESSBOUND(DISK_PLAIN_MAX) + DISK_COST_BYTES;
}

/* The compressed part is "provider\0model\0", the time and the response. */
void disk_entry_pack(ZSTD_CCtx *packer, const struct disk_cache_job *j, struct buf *out)
{
    struct buf plain;
    size_t room;

    buf_init(&plain, DISK_PLAIN_MAX);
    buf_add(&plain, j->source.provider, strlen(j->source.provider) + 1);
    buf_add(&plain, j->source.model, strlen(j->source.model) + 1);
    buf_add_u64le(&plain, (uint64_t)j->source.at_ms);
    buf_add_slice(&plain, buf_slice(&j->text));
    room = ZSTD_compressBound(plain.n);
    buf_init(out, room + DISK_COST_BYTES);
    out->n =
        ZSTD_compressCCtx(packer, buf_reserve(out, room), room, plain.p, plain.n,
                          plain.n < DISK_SHORT_BYTES ? DISK_ZSTD_LEVEL_SHORT : DISK_ZSTD_LEVEL);
    ASSERT(!plain.full && ZSTD_isError(out->n) == 0);
    buf_add(out, disk_cost_frame, sizeof disk_cost_frame);
    buf_add_u64le(out, j->source.cost_pusd);
    buf_deinit(&plain);
}

static bool disk_decode(struct slice plain, struct disk_cache_job *j)
{
    struct slice provider, model;

    if (scan_token(&plain, 0, CACHE_NAME_BYTES - 1, &provider) != 0 ||
        scan_token(&plain, 0, CACHE_NAME_BYTES - 1, &model) != 0 || plain.n < 8) {
        return false;
    }
    (void)slice_copy_str(provider, j->source.provider, sizeof j->source.provider);
    (void)slice_copy_str(model, j->source.model, sizeof j->source.model);
    memcpy(&j->source.at_ms, plain.p, 8);
    buf_add(&j->text, plain.p + 8, plain.n - 8);
    return !j->text.full;
}

bool disk_entry_unpack(struct slice compressed, struct disk_cache_job *j)
{
    unsigned long long n = ZSTD_getFrameContentSize(compressed.p, compressed.n);
    struct buf plain;
    bool ok;

    if (n > DISK_PLAIN_MAX || n == 0) {
        return false;
    }
    buf_init(&plain, (size_t)n);
    plain.n =
        ZSTD_decompress(buf_reserve(&plain, (size_t)n), (size_t)n, compressed.p, compressed.n);
    ok = plain.n == n && disk_decode(buf_slice(&plain), j);
    j->source.cost_pusd = disk_read_cost(compressed);
    buf_deinit(&plain);
    return ok;
}

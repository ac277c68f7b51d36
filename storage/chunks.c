/* Chunks are numbered as they are stored, and a pack is named by its first. Its head on the shelf
 * has its size and the hash of each chunk; its body has their lengths and then their bytes. A
 * removed chunk keeps its place, with a hash and a length of 0.
 *
 * A reference is the text's length, its added bytes, a count, and that many runs of consecutive
 * chunks. */
#include "storage/chunks.h"

#include <endian.h>
#include <stdlib.h>

#include "base/crypto.h"
#include "base/mem.h"
#include "storage/chunk_index.h"

#define CHUNK_BYTES_MIN 1024
#define CHUNK_BYTES_MAX (16u << 10)
#define CHUNK_MASK      (0x7ffull << 53) /* On average, one position in 2,048 is a boundary. */
#define CHUNK_WINDOW    64               /* The bytes that decide whether it is. */
#define CHUNK_GONE      UINT32_MAX
#define CHUNKS_PER_MS   128
#define PACK_BYTES      (256u << 10)
#define PACK_CHUNKS_MAX (PACK_BYTES / CHUNK_BYTES_MIN + 1)
#define PACK_BYTES_MAX  (2 * PACK_BYTES)
#define RUN_BITS        12
#define RUN_CHUNKS_MAX  ((1u << RUN_BITS) - 1)
#define REF_HEAD_BYTES  12

struct pack {
    uint64_t first;
    uint32_t n, bytes; /* `bytes` is 0 once it has been removed. */
    uint32_t *holds;   /* For each chunk; CHUNK_GONE if it has been removed. */
    bool is_dirty;
};

struct waste {
    uint64_t first, bytes;
};

struct chunks {
    struct shelf *shelf;
    uint8_t key[32];
    struct bulk_hash *hash;
    uint64_t gear[256];
    struct pack *packs; /* Ordered by number. */
    size_t n_packs, alloc_packs, n_removed;
    struct chunk_index index;
    uint64_t next_no, bytes;
    struct buf dirty; /* The numbers of the packs that may have chunks without a hold. */
    struct buf waste; /* An array of struct waste. */
    uint64_t waste_bytes;
    struct buf hashes, lengths, texts; /* Of the pack that is being made. */
    struct buf body;                   /* Of the pack that was read last. */
    uint64_t body_first;
};

static uint32_t chunks_u32(const char *p)
{
    uint32_t v;

    memcpy(&v, p, sizeof v);
    return le32toh(v);
}

static uint64_t chunks_u64(const char *p)
{
    return chunks_u32(p) | (uint64_t)chunks_u32(p + 4) << 32;
}

/* --- packs --- */

/* Returns the index of the first pack that ends after chunk @no. */
static size_t packs_find(const struct chunks *c, uint64_t no)
{
    size_t low = 0, high = c->n_packs;

    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (c->packs[middle].first + c->packs[middle].n <= no) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

static struct pack *pack_of(const struct chunks *c, uint64_t no)
{
    size_t i = packs_find(c, no);

    return i < c->n_packs && c->packs[i].first <= no && c->packs[i].bytes > 0 ? &c->packs[i] : NULL;
}

static void pack_mark(struct chunks *c, struct pack *p)
{
    if (!p->is_dirty) {
        p->is_dirty = true;
        buf_add_u64le(&c->dirty, p->first);
    }
}

static struct pack *pack_enter(struct chunks *c, uint64_t first, size_t n)
{
    if (c->n_packs == c->alloc_packs) {
        c->alloc_packs = 2 * c->alloc_packs + 16;
        c->packs = mem_realloc(c->packs, c->alloc_packs * sizeof *c->packs);
    }
    c->packs[c->n_packs] =
        (struct pack){.first = first, .n = (uint32_t)n, .holds = mem_zalloc(n * sizeof(uint32_t))};
    return &c->packs[c->n_packs++];
}

/* Writes the pack that is being made, and returns its size. */
static uint32_t pack_write(struct chunks *c, struct pack *p)
{
    struct buf body, head;

    buf_init(&body, PACK_BYTES_MAX);
    buf_init(&head, PACK_BYTES_MAX);
    buf_add_slice(&c->lengths, buf_slice(&c->texts));
    shelf_pack(c->shelf, buf_slice(&c->lengths), &body);
    p->bytes = (uint32_t)(body.n + c->hashes.n) + 2 * SEAL_OVERHEAD_BYTES;
    c->bytes += p->bytes;
    buf_add_u32le(&head, p->bytes);
    buf_add_slice(&head, buf_slice(&c->hashes));
    shelf_put_extra(c->shelf, SHELF_PACK_HEADS, p->first, buf_slice(&head));
    shelf_put_extra(c->shelf, SHELF_PACKS, p->first, buf_slice(&body));
    buf_clear(&c->hashes);
    buf_clear(&c->lengths);
    buf_clear(&c->texts);
    buf_deinit(&body);
    buf_deinit(&head);
    return p->bytes;
}

static size_t pack_pending(const struct chunks *c)
{
    return c->lengths.n / sizeof(uint32_t);
}

static uint32_t pack_finish(struct chunks *c)
{
    size_t n = pack_pending(c);

    return n > 0 ? pack_write(c, pack_enter(c, c->next_no - n, n)) : 0;
}

static void pack_add(struct chunks *c, struct sip_id hash, struct slice text)
{
    buf_add_u64le(&c->hashes, hash.v[0]);
    buf_add_u64le(&c->hashes, hash.v[1]);
    buf_add_u32le(&c->lengths, (uint32_t)text.n);
    buf_add_slice(&c->texts, text);
}

/* Reads the body of @p into c->body, and checks its lengths. */
static int pack_read(struct chunks *c, const struct pack *p)
{
    uint64_t bytes = (uint64_t)p->n * sizeof(uint32_t);
    struct buf packed;
    int rv;

    if (c->body_first == p->first) {
        return 0;
    }
    buf_init(&packed, PACK_BYTES_MAX);
    buf_clear(&c->body);
    rv = shelf_extra(c->shelf, SHELF_PACKS, p->first, &packed);
    rv = rv != 0 ? rv : shelf_unpack(c->shelf, buf_slice(&packed), &c->body);
    buf_deinit(&packed);
    for (size_t i = 0; rv == 0 && i < p->n && bytes <= c->body.n; i++) {
        bytes += chunks_u32(c->body.p + i * sizeof(uint32_t));
    }
    rv = rv == 0 && bytes != c->body.n ? Q_ECORRUPT : rv;
    c->body_first = rv == 0 ? p->first : 0;
    return rv;
}

/* Returns @n consecutive chunks of the pack that pack_read() has read. */
static struct slice pack_text(const struct chunks *c, const struct pack *p, size_t from, size_t n)
{
    size_t start = p->n * sizeof(uint32_t), bytes = 0;

    for (size_t i = 0; i < from + n; i++) {
        *(i < from ? &start : &bytes) += chunks_u32(c->body.p + i * sizeof(uint32_t));
    }
    return slice_of(c->body.p + start, bytes);
}

static bool chunks_has(const struct chunks *c, uint64_t no)
{
    const struct pack *p = pack_of(c, no);

    return p != NULL ? p->holds[no - p->first] != CHUNK_GONE : no >= c->next_no - pack_pending(c);
}

/* --- storing and reading --- */

/* Returns the length of the first chunk of @text, by a gear hash. */
static size_t chunks_boundary(const struct chunks *c, struct slice text)
{
    const size_t n = text.n < CHUNK_BYTES_MAX ? text.n : CHUNK_BYTES_MAX;
    uint64_t hash = 0;

    for (size_t i = CHUNK_BYTES_MIN - CHUNK_WINDOW; i < n; i++) {
        hash = (hash << 1) + c->gear[(uint8_t)text.p[i]];
        if ((hash & CHUNK_MASK) == 0 && i >= CHUNK_BYTES_MIN) {
            return i + 1;
        }
    }
    return n;
}

/* Every turn's whole history is hashed, and SipHash alone would be the largest cost of that. */
static struct sip_id chunks_hash(struct chunks *c, const uint64_t scope[2], struct slice chunk)
{
    uint8_t digest[BULK_HASH_BYTES];

    crypto_bulk_hash_add(c->hash, chunk);
    crypto_bulk_hash_end(c->hash, digest);
    return crypto_sip_id(c->key, scope, slice_of((const char *)digest, sizeof digest));
}

/* Consumes a chunk of @text and returns its slot. A history repeats in the same order, so the
 * length that followed @last before is tried first, which saves the search for a boundary. */
static struct chunk_slot *chunks_next(struct chunks *c, const uint64_t scope[2],
                                      const struct chunk_slot *last, struct slice *text)
{
    const size_t guess = last != NULL ? last->next_bytes : 0;
    struct slice chunk = slice_of(text->p, guess);
    struct chunk_slot *s = NULL;

    if (guess > 0 && guess < text->n) {
        /* The slot arrives while the chunk is hashed. */
        __builtin_prefetch(c->index.slots + last->next_set);
        s = chunk_index_slot(&c->index, chunks_hash(c, scope, chunk));
    }
    if (s == NULL || !chunks_has(c, s->no)) {
        chunk.n = chunks_boundary(c, *text);
        s = chunk_index_slot(&c->index, chunks_hash(c, scope, chunk));
    }
    if (!chunks_has(c, s->no)) {
        pack_add(c, s->hash, chunk);
        s->no = c->next_no++;
    }
    *text = slice_of(text->p + chunk.n, text->n - chunk.n);
    return s;
}

void chunks_put(struct chunks *c, struct slice scope, struct slice text, struct buf *ref)
{
    const struct sip_id of = crypto_sip_id(c->key, (const uint64_t[2]){0, 0}, scope);
    const size_t at = ref->n;
    struct slice rest = text;
    struct chunk_slot *last = NULL;
    uint64_t run = 0, added = 0;
    struct buf runs;

    chunk_index_reserve(&c->index, text.n / CHUNK_BYTES_MIN + 1);
    buf_init(&runs, text.n + sizeof run);
    while (rest.n > 0) {
        const size_t before = rest.n;
        struct chunk_slot *s = chunks_next(c, of.v, last, &rest);
        const uint64_t n = run & RUN_CHUNKS_MAX;
        /* The last chunk of a text ends at no boundary. If `last` has moved meanwhile, another
         * chunk gets a wrong guess, which is harmless. */
        if (last != NULL) {
            last->next_bytes = rest.n > 0 ? (uint32_t)(before - rest.n) : 0;
            last->next_set = (uint32_t)(s - c->index.slots);
        }
        last = s;
        if (n > 0 && (s->no != (run >> RUN_BITS) + n || n == RUN_CHUNKS_MAX)) {
            buf_add_u64le(&runs, run);
            run = 0;
        }
        run = run > 0 ? run + 1 : s->no << RUN_BITS | 1;
        added += c->texts.n >= PACK_BYTES || rest.n == 0 ? pack_finish(c) : 0;
    }
    buf_add_u64le(&runs, run);
    buf_add_u32le(ref, (uint32_t)text.n);
    buf_add_u32le(ref, (uint32_t)added);
    buf_add_u32le(ref, (uint32_t)(runs.n / sizeof run));
    buf_add_slice(ref, buf_slice(&runs));
    buf_deinit(&runs);
    chunks_hold(c, slice_of(ref->p + at, ref->n - at));
}

struct walk { /* Over the parts of references that lie in one pack each. */
    struct slice refs;
    uint64_t n_runs, no, left;
    struct pack *pack; /* NULL if it is missing. */
    size_t from, n;    /* The part's chunks in it. */
};

static bool walk_next(const struct chunks *c, struct walk *w)
{
    while (w->left == 0) {
        const size_t bytes = w->n_runs > 0 ? sizeof(uint64_t) : REF_HEAD_BYTES;
        if (w->refs.n < bytes) {
            return false;
        }
        if (w->n_runs > 0) {
            w->no = chunks_u64(w->refs.p) >> RUN_BITS;
            w->left = chunks_u64(w->refs.p) & RUN_CHUNKS_MAX;
            w->n_runs--;
        } else {
            w->n_runs = chunks_u32(w->refs.p + 2 * sizeof(uint32_t));
        }
        w->refs = slice_of(w->refs.p + bytes, w->refs.n - bytes);
    }
    w->pack = pack_of(c, w->no);
    w->from = w->pack != NULL ? w->no - w->pack->first : 0;
    w->n = w->pack != NULL ? w->pack->n - w->from : 1;
    w->n = w->n < w->left ? w->n : w->left;
    w->no += w->n;
    w->left -= w->n;
    return true;
}

bool chunks_get(struct chunks *c, struct slice ref, struct buf *out)
{
    const size_t at = out->n;

    for (struct walk w = {.refs = ref}; walk_next(c, &w);) {
        if (w.pack == NULL || pack_read(c, w.pack) != 0) {
            return false;
        }
        buf_add_slice(out, pack_text(c, w.pack, w.from, w.n));
    }
    return ref.n >= REF_HEAD_BYTES && out->n - at == chunks_u32(ref.p);
}

struct slice chunks_first(struct slice refs)
{
    const uint64_t n = refs.n < REF_HEAD_BYTES
                           ? refs.n
                           : REF_HEAD_BYTES + sizeof n * chunks_u32(refs.p + 2 * sizeof(uint32_t));

    return slice_of(refs.p, n < refs.n ? n : refs.n);
}

uint64_t chunks_added_bytes(struct slice refs)
{
    uint64_t bytes = 0;

    for (size_t n; refs.n >= REF_HEAD_BYTES; refs = slice_of(refs.p + n, refs.n - n)) {
        bytes += chunks_u32(refs.p + sizeof(uint32_t));
        n = chunks_first(refs).n;
    }
    return bytes;
}

/* --- holding and removing --- */

static void chunks_count(struct chunks *c, struct slice refs, bool holds)
{
    for (struct walk w = {.refs = refs}; walk_next(c, &w);) {
        for (size_t i = w.from; w.pack != NULL && i < w.from + w.n; i++) {
            uint32_t *n = &w.pack->holds[i];
            if (*n != CHUNK_GONE && holds) {
                ++*n;
            } else if (*n != CHUNK_GONE && *n > 0 && --*n == 0) {
                pack_mark(c, w.pack);
            }
        }
    }
}

void chunks_hold(struct chunks *c, struct slice refs)
{
    chunks_count(c, refs, true);
}

void chunks_release(struct chunks *c, struct slice refs)
{
    chunks_count(c, refs, false);
}

static void pack_retire(struct chunks *c, struct pack *p)
{
    buf_add(&c->waste, &(struct waste){p->first, p->bytes}, sizeof(struct waste));
    c->waste_bytes += p->bytes;
    c->bytes -= p->bytes;
    p->bytes = 0;
}

/* A pack that cannot be read stays as it is until nothing holds any of it. */
static void pack_thin(struct chunks *c, struct pack *p)
{
    const size_t hash_bytes = sizeof(struct sip_id);
    struct buf head;

    buf_init(&head, PACK_BYTES_MAX);
    if (pack_read(c, p) == 0 && shelf_extra(c->shelf, SHELF_PACK_HEADS, p->first, &head) == 0 &&
        head.n == sizeof(uint32_t) + p->n * hash_bytes) {
        for (size_t i = 0; i < p->n; i++) {
            const char *hash = head.p + sizeof(uint32_t) + i * hash_bytes;
            if (p->holds[i] == 0 || p->holds[i] == CHUNK_GONE) {
                p->holds[i] = CHUNK_GONE;
                pack_add(c, (struct sip_id){{0, 0}}, SLICE(""));
            } else {
                pack_add(c, (struct sip_id){{chunks_u64(hash), chunks_u64(hash + 8)}},
                         pack_text(c, p, i, 1));
            }
        }
        pack_retire(c, p);
        (void)pack_write(c, p);
    }
    buf_deinit(&head);
}

static void pack_collect(struct chunks *c, struct pack *p)
{
    size_t n_held = 0, n_free = 0;

    p->is_dirty = false;
    for (size_t i = 0; i < p->n; i++) {
        n_free += p->holds[i] == 0;
        n_held += p->holds[i] != 0 && p->holds[i] != CHUNK_GONE;
    }
    if (n_held == 0) {
        shelf_put_extra(c->shelf, SHELF_PACK_HEADS, p->first, SLICE(""));
        shelf_put_extra(c->shelf, SHELF_PACKS, p->first, SLICE(""));
        pack_retire(c, p);
        mem_free(p->holds);
        p->holds = NULL;
        c->n_removed++;
    } else if (n_free > 0) {
        pack_thin(c, p);
    }
}

void chunks_collect(struct chunks *c)
{
    size_t n = 0;

    for (size_t at = 0; at < c->dirty.n; at += sizeof(uint64_t)) {
        pack_collect(c, pack_of(c, chunks_u64(c->dirty.p + at)));
        c->body_first = 0;
    }
    buf_clear(&c->dirty);
    if (c->n_removed > c->n_packs / 2) {
        for (size_t i = 0; i < c->n_packs; i++) {
            if (c->packs[i].bytes > 0) {
                c->packs[n++] = c->packs[i];
            }
        }
        c->n_packs = n;
        c->n_removed = 0;
    }
}

uint64_t chunks_bytes(const struct chunks *c)
{
    return c->bytes;
}

uint64_t chunks_waste_bytes(const struct chunks *c)
{
    return c->waste_bytes;
}

static int waste_cmp(const void *a, const void *b)
{
    const struct waste *x = a, *y = b;

    return (x->first > y->first) - (x->first < y->first);
}

/* The oldest waste goes first, because expiry leaves it in one piece. */
bool chunks_reclaim(struct chunks *c, uint64_t bytes)
{
    struct waste *v = (struct waste *)(void *)c->waste.p;
    size_t n = c->waste.n / sizeof *v, end = 0, pack;
    uint64_t live = 0;

    if (c->waste_bytes <= bytes || n == 0) {
        return false;
    }
    qsort(v, n, sizeof *v, waste_cmp);
    for (pack = packs_find(c, v->first); end < n; c->waste_bytes -= v[end++].bytes) {
        while (pack < c->n_packs && c->packs[pack].first < v[end].first) {
            live += c->packs[pack++].bytes;
        }
        if (live > bytes && end > 0) {
            break;
        }
    }
    shelf_reclaim_extras(c->shelf, SHELF_PACKS, v->first, v[end - 1].first);
    buf_consume(&c->waste, end * sizeof *v);
    c->waste_bytes = end < n ? c->waste_bytes : 0;
    return true;
}

/* --- lifecycle --- */

static bool chunks_load(void *arg, uint64_t first, struct slice head)
{
    const size_t n = head.n / sizeof(struct sip_id);
    struct chunks *c = arg;
    struct pack *p;

    if (n == 0 || n > PACK_CHUNKS_MAX || head.n % sizeof(struct sip_id) != sizeof(uint32_t)) {
        return true;
    }
    p = pack_enter(c, first, n);
    p->bytes = chunks_u32(head.p);
    c->bytes += p->bytes;
    c->next_no = first + n > c->next_no ? first + n : c->next_no;
    pack_mark(c, p);
    chunk_index_reserve(&c->index, n);
    for (size_t i = 0; i < n; i++) {
        const char *at = head.p + sizeof(uint32_t) + i * sizeof(struct sip_id);
        const struct sip_id hash = {{chunks_u64(at), chunks_u64(at + 8)}};
        if ((hash.v[0] | hash.v[1]) == 0) {
            p->holds[i] = CHUNK_GONE;
        } else {
            chunk_index_slot(&c->index, hash)->no = first + i;
        }
    }
    return true;
}

int chunks_open(struct shelf *s, const uint8_t key[32], uint64_t now_ms, struct chunks **ret,
                struct errmsg *err)
{
    struct chunks *c = *ret = mem_zalloc(sizeof *c);

    c->shelf = s;
    c->next_no = now_ms * CHUNKS_PER_MS + 1;
    crypto_derive(key, "quorate chunk hashes v1", c->key);
    c->hash = crypto_bulk_hash_new(
        crypto_sip_id(c->key + SIP_KEY_BYTES, (const uint64_t[2]){0}, SLICE("chunk digests")));
    for (unsigned i = 0; i < 256; i++) {
        c->gear[i] = crypto_sip(c->key + SIP_KEY_BYTES, slice_of(&(char){(char)i}, 1));
    }
    buf_init(&c->dirty, 1u << 30);
    buf_init(&c->waste, 1u << 30);
    buf_init(&c->hashes, PACK_BYTES_MAX);
    buf_init(&c->lengths, PACK_BYTES_MAX);
    buf_init(&c->texts, PACK_BYTES_MAX);
    buf_init(&c->body, PACK_BYTES_MAX);
    return shelf_extras(s, SHELF_PACK_HEADS, chunks_load, c, err);
}

void chunks_close(struct chunks *c)
{
    if (c == NULL) {
        return;
    }
    for (size_t i = 0; i < c->n_packs; i++) {
        mem_free(c->packs[i].holds);
    }
    mem_free(c->packs);
    chunk_index_deinit(&c->index);
    buf_deinit(&c->dirty);
    buf_deinit(&c->waste);
    buf_deinit(&c->hashes);
    buf_deinit(&c->lengths);
    buf_deinit(&c->texts);
    buf_deinit(&c->body);
    crypto_bulk_hash_free(c->hash);
    mem_wipe(c->key, sizeof c->key);
    mem_free(c);
}

#include "raft/table/chain.h"

#include "base/check.h"
#include "base/crypto.h"
#include "base/err.h"
#include "raft/table/record.h"

_Static_assert(CHAIN_HASH_BYTES == SHA256_BYTES, "the hash of a link is a SHA-256");

struct chain_book {
    uint64_t gone, last; /* The newest that went, and the newest of all. */
    uint64_t bytes;      /* Of the texts that are there. */
    uint8_t gone_hash[CHAIN_HASH_BYTES];
};

static struct slice chain_key(char out[8], uint64_t no)
{
    struct buf b;

    buf_init(&b, 8);
    record_key_u64(&b, no);
    memcpy(out, b.p, 8);
    buf_deinit(&b);
    return slice_of(out, 8);
}

static int chain_read_book(struct slice value, struct chain_book *ret)
{
    struct record_reader r = {value, false};
    struct slice hash;

    ret->gone = record_u64(&r);
    ret->last = record_u64(&r);
    ret->bytes = record_u64(&r);
    hash = record_bytes(&r, CHAIN_HASH_BYTES);
    memcpy(ret->gone_hash, hash.p, hash.n);
    return record_end(&r);
}

int chain_bind(void *head, struct slice key, struct slice value)
{
    struct record_reader k = {key, false};
    uint64_t no = record_from_key_u64(&k);
    struct chain_book book;

    (void)head;
    if (record_end(&k) != 0) {
        return Q_EPROTO;
    }
    return no == 0 ? chain_read_book(value, &book) : value.n < CHAIN_HASH_BYTES ? Q_EPROTO : 0;
}

static struct chain_book chain_book(const struct table *t)
{
    struct chain_book book = {.gone = 0};
    char key[8];
    const struct table_rec *rec = table_get(t, chain_key(key, 0));

    if (rec != NULL) {
        int rv = chain_read_book(table_value(rec), &book);
        ASSERT(rv == 0); /* It was looked at when it came in. */
    }
    return book;
}

static void chain_put(struct table *t, uint64_t no, struct slice value)
{
    char key[8];

    table_put(t, chain_key(key, no), value);
}

static void chain_save(struct table *t, const struct chain_book *book)
{
    struct buf b;

    buf_init(&b, 64);
    buf_add_u64le(&b, book->gone);
    buf_add_u64le(&b, book->last);
    buf_add_u64le(&b, book->bytes);
    buf_add(&b, book->gone_hash, sizeof book->gone_hash);
    chain_put(t, 0, buf_slice(&b));
    buf_deinit(&b);
}

bool chain_next(const struct table *t, uint64_t after, struct chain_link *ret)
{
    char key[8];
    const struct table_rec *rec = table_next(t, chain_key(key, after), false);
    struct record_reader k;
    struct slice value;

    if (rec == NULL) {
        return false;
    }
    k = (struct record_reader){table_key(rec), false};
    value = table_value(rec);
    *ret = (struct chain_link){
        .no = record_from_key_u64(&k),
        .hash = (const uint8_t *)value.p,
        .text = slice_of(value.p + CHAIN_HASH_BYTES, value.n - CHAIN_HASH_BYTES)};
    return true;
}

/* The hash that the next link goes on from. */
static void chain_last_hash(const struct table *t, const struct chain_book *book,
                            uint8_t ret[CHAIN_HASH_BYTES])
{
    struct chain_link last;

    if (book->last > book->gone && chain_next(t, book->last - 1, &last)) {
        memcpy(ret, last.hash, CHAIN_HASH_BYTES);
    } else {
        memcpy(ret, book->gone_hash, CHAIN_HASH_BYTES);
    }
}

static void chain_drop_oldest(struct table *t, struct chain_book *book)
{
    struct chain_link oldest;
    char key[8];
    bool found = chain_next(t, 0, &oldest);

    ASSERT(found);
    book->gone = oldest.no;
    book->bytes -= oldest.text.n;
    memcpy(book->gone_hash, oldest.hash, CHAIN_HASH_BYTES);
    (void)table_remove(t, chain_key(key, oldest.no));
}

void chain_add_watched(struct table *t, uint64_t no, struct slice text, size_t n_max,
                       size_t bytes_max, void (*leaves)(void *arg, const struct chain_link *l),
                       void *arg)
{
    struct chain_book book = chain_book(t);
    uint8_t hash[CHAIN_HASH_BYTES];
    struct buf b;

    ASSERT(no > book.last);
    buf_init(&b, CHAIN_HASH_BYTES + text.n);
    chain_last_hash(t, &book, hash);
    buf_add(&b, hash, sizeof hash);
    buf_add_slice(&b, text);
    crypto_sha256(buf_slice(&b), hash);
    memcpy(b.p, hash, sizeof hash);
    chain_put(t, no, buf_slice(&b));
    buf_deinit(&b);
    book.last = no;
    book.bytes += text.n;
    while (t->n > 2 && (t->n - 1 > n_max || book.bytes > bytes_max)) { /* With the book. */
        struct chain_link oldest;
        if (leaves != NULL && chain_next(t, 0, &oldest)) {
            leaves(arg, &oldest);
        }
        chain_drop_oldest(t, &book);
    }
    chain_save(t, &book);
}

uint64_t chain_start(const struct table *t, uint8_t ret_hash[CHAIN_HASH_BYTES])
{
    struct chain_book book = chain_book(t);

    memcpy(ret_hash, book.gone_hash, CHAIN_HASH_BYTES);
    return book.gone;
}

int chain_check(const struct table *t, uint64_t no_max)
{
    struct chain_book book = chain_book(t);
    struct chain_link at = {.no = 0};
    uint64_t bytes = 0, last = book.gone;

    while (chain_next(t, at.no, &at)) {
        if (at.no <= book.gone) {
            return Q_EPROTO;
        }
        bytes += at.text.n;
        last = at.no;
    }
    return bytes == book.bytes && last == book.last && last <= no_max ? 0 : Q_EPROTO;
}

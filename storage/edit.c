/* A record of the MANIFEST is a list of fields: tag (varint), content by tag. */
#include "storage/edit.h"

enum { /* The tags of RocksDB 7.8; those with EDIT_IGNORE carry their length. */
       EDIT_COMPARATOR = 1,
       EDIT_LOG = 2,
       EDIT_NEXT_FILE = 3,
       EDIT_LAST_SEQUENCE = 4,
       EDIT_CURSOR = 5,
       EDIT_DELETED_FILE = 6,
       EDIT_PREVIOUS_LOG = 9,
       EDIT_OLDEST_LOG = 10,
       EDIT_NEW_FILE = 103,
       EDIT_FAMILY = 200,
       EDIT_FAMILY_ADD = 201,
       EDIT_FAMILY_DROP = 202,
       EDIT_FAMILY_MAX = 203,
       EDIT_ATOMIC_GROUP = 300,
       EDIT_IGNORE = 1 << 13
};

struct edit_reader {
    const uint8_t *p, *end;
    bool bad;
};

static uint64_t edit_varint(struct edit_reader *r)
{
    uint64_t v = 0;

    for (unsigned shift = 0; shift < 64 && r->p < r->end; shift += 7) {
        uint8_t b = *r->p++;
        v |= (uint64_t)(b & 0x7f) << shift;
        if (b < 0x80) {
            return v;
        }
    }
    r->bad = true;
    return 0;
}

static void edit_skip_text(struct edit_reader *r)
{
    uint64_t n = edit_varint(r);

    if (r->bad || n > (uint64_t)(r->end - r->p)) {
        r->bad = true;
        return;
    }
    r->p += n;
}

static void edit_skip_new_file(struct edit_reader *r)
{
    (void)edit_varint(r); /* level */
    (void)edit_varint(r); /* number */
    (void)edit_varint(r); /* size */
    edit_skip_text(r);    /* smallest key */
    edit_skip_text(r);    /* largest key */
    (void)edit_varint(r); /* smallest number */
    (void)edit_varint(r); /* largest number */
    while (!r->bad && edit_varint(r) != 1) {
        edit_skip_text(r);
    }
}

static void edit_set(struct edits *e, uint32_t family, uint64_t log)
{
    size_t i = 0;

    while (i < e->n && e->v[i].family != family) {
        i++;
    }
    if (i == EDIT_FAMILIES_MAX) {
        e->unknown = true;
        return;
    }
    e->n = i == e->n ? i + 1 : e->n;
    e->v[i].family = family;
    e->v[i].log = log;
}

void edit_read(struct edits *e, struct slice record)
{
    struct edit_reader r = {(const uint8_t *)record.p, (const uint8_t *)record.p + record.n, false};
    uint64_t family = 0, log = 0, keep;
    bool has_log = false;

    while (!r.bad && r.p < r.end) {
        uint64_t tag = edit_varint(&r);
        switch (tag) {
        case EDIT_LOG:
            log = edit_varint(&r);
            has_log = true;
            break;
        case EDIT_OLDEST_LOG:
            keep = edit_varint(&r);
            e->keep_log = keep > e->keep_log ? keep : e->keep_log;
            break;
        case EDIT_FAMILY:
            family = edit_varint(&r);
            break;
        case EDIT_NEXT_FILE:
        case EDIT_LAST_SEQUENCE:
        case EDIT_PREVIOUS_LOG:
        case EDIT_FAMILY_MAX:
        case EDIT_ATOMIC_GROUP:
            (void)edit_varint(&r);
            break;
        case EDIT_COMPARATOR:
        case EDIT_FAMILY_ADD:
            edit_skip_text(&r);
            break;
        case EDIT_CURSOR:
            (void)edit_varint(&r);
            edit_skip_text(&r);
            break;
        case EDIT_DELETED_FILE:
            (void)edit_varint(&r);
            (void)edit_varint(&r);
            break;
        case EDIT_NEW_FILE:
            edit_skip_new_file(&r);
            break;
        case EDIT_FAMILY_DROP:
            break;
        default:
            if ((tag & EDIT_IGNORE) == 0) {
                r.bad = true;
            } else {
                edit_skip_text(&r);
            }
            break;
        }
    }
    e->unknown = e->unknown || r.bad;
    if (has_log && !r.bad) {
        edit_set(e, (uint32_t)family, log);
    }
}

uint64_t edits_oldest_log(const struct edits *e)
{
    uint64_t oldest = e->n > 0 && !e->unknown ? UINT64_MAX : 0;

    for (size_t i = 0; i < e->n && !e->unknown; i++) {
        oldest = e->v[i].log < oldest ? e->v[i].log : oldest;
    }
    return oldest;
}

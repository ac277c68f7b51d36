#include "raft/table/table_spill.h"

#include <endian.h>

#include "base/check.h"
#include "base/err.h"
#include "raft/table/table_i.h"

int table_spill_add(struct table *t, struct slice key, struct slice value, bool keeps_value)
{
    const uint64_t hash = htole64(slice_hash(value, t->type->seed));

    ASSERT(t->type->head_n == TABLE_SPILL_HEAD_BYTES);
    if (value.n == 0 || value.n > SPILL_BYTES_MAX ||
        table_load(t, key, slice_of((const char *)&hash, sizeof hash)) != 0) {
        return Q_EPROTO;
    }
    if (keeps_value) { /* No clone has the new box yet. */
        struct table_box *b = CONTAINER_OF(table_get(t, key), struct table_box, rec);
        void *spill = spill_new(value);

        memcpy(b->rec.bytes, (const void *)&spill, sizeof spill);
        b->has_spill = true;
    }
    return 0;
}

void table_spill_read(const struct table_rec *r, struct buf *out)
{
    const struct spill *s = table_rec_spill(r);

    ASSERT(s != NULL);
    spill_read(s, out);
}

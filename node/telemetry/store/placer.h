/* The records thread's side of a placer, which decides where rows are stored.
 * Thread: records, unless noted. */
#ifndef NODE_TELEMETRY_STORE_PLACER_H_
#define NODE_TELEMETRY_STORE_PLACER_H_

#include "node/telemetry/store/records.h"
#include "node/telemetry/store/unsent.h"

struct records_placer {
    void (*start)(struct records_placer *p, struct records *r, struct loop *l);
    /* Returns false if the rows are to be stored here only. @k is NULL for the node's own rows,
     * which are borrowed. Otherwise this must lead to records_ingest_done(). */
    bool (*write)(struct records_placer *p, struct slice rows, struct records_ingest *k);
    /* The same for one own row that starts at the offset @at. It may take the memory of @row. */
    bool (*take)(struct records_placer *p, struct buf *row, size_t at);
    bool (*lose)(struct records_placer *p, const struct unsent *u); /* False if it cannot yet. */
    void (*stop)(struct records_placer *p); /* Releases the loop, except for records_hold(). */
};

void records_ingest_done(struct records_ingest *k, int status);
bool records_has_room(struct records *r, size_t bytes);
/* Call this after using records_store(). It has the store synced within a second, or closed if it
 * has failed. */
void records_wrote(struct records *r);
/* Returns the damaged store that was moved aside, or NULL. It is valid for this loop turn. */
struct store *records_aside(struct records *r);
void records_drop_aside(struct records *r);
/* These write and read the file DIR.catalog, which outlives the store. */
int records_save_catalog(const struct records *r, struct slice bytes);
int records_load_catalog(const struct records *r, struct buf *out);
/* Between these two calls the thread does not end, so a letter can still be posted to it. */
void records_hold(struct records *r);
void records_release(struct records *r);
void records_post(struct records *r, struct letter *l); /* Thread: any. */

#endif /* NODE_TELEMETRY_STORE_PLACER_H_ */

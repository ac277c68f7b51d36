/* Deletes the scores, comments and queue items that an erasure names. The order of the log decides
 * what exists, so the erasure's time plays no part. */
#include "node/telemetry/rowdb/rowdb_i.h"
#include "node/telemetry/store/erasures.h"

/* Queue items and comments have an index only on their trace; otherwise all are read. */
static int erase_thing(struct rowdb *db, const struct rowdb_group *g, enum erase_what what,
                       struct slice id, struct errmsg *err)
{
    const struct rowdb_key index =
        rowdb_index_for(db, g, &(struct query){.terms = {{erasure_tag(what), id}}, .n_terms = 1});
    struct kv_iter *it = kv_iter_new(db->kv, NULL);
    struct rowdb_record old;
    int rv = 0, ended;

    for (bool more = rowdb_index_seek(it, &index, UINT64_MAX); more && rv == 0;
         more = kv_iter_next(it)) {
        const struct rowdb_key k = rowdb_index_row(kv_iter_key(it));
        rv = rowdb_get(db, NULL, &k, &old, err);
        if (rv == 0 && slice_eq(erasure_id_of(&old.row, what), id)) {
            rowdb_replace(db, &k, &old, NULL);
        }
        rv = rv == Q_ENOTFOUND ? 0 : rv; /* An earlier thing of this change has deleted it. */
    }
    ended = kv_iter_end(it, err);
    return rv != 0 ? rv : ended;
}

int rowdb_erase(struct rowdb *db, const struct authored_change *c, struct errmsg *err)
{
    const struct erasure e = {.team = c->name};
    const struct strmap_entry *entry;
    enum erase_what what;
    struct slice id;
    int rv = 0;

    for (size_t i = 0; rv == 0 && (entry = strmap_next(&db->groups, &i)) != NULL;) {
        const struct rowdb_group *g = entry->value;
        if (!erasure_has_team(&e, g->team) ||
            (g->dataset.n > 0 && !slice_eq(g->dataset, SLICE(ROW_ANNOTATIONS)))) {
            continue;
        }
        for (struct slice things = c->rows; rv == 0 && erasure_next_thing(&things, &what, &id);) {
            rv = what != ERASE_JOINED ? erase_thing(db, g, what, id, err) : 0;
        }
    }
    return rv;
}

/* The layout of keys, and the choice of indexes. Names and ids appear only as keyed hashes. */
#include <endian.h>
#include <string.h>

#include "node/telemetry/rowdb/rowdb_i.h"

#define INDEX_PREFIX_BYTES (1 + ROWDB_GROUP_BYTES + 8)
#define INDEX_ID_BYTES     (ROWDB_KEY_BYTES - ROWDB_GROUP_BYTES)

/* Indexes that are not those of one text field. The numbers are part of the disk format. */
#define INDEX_ALL      100
#define INDEX_KIND     101
#define INDEX_MEASURED 102 /* Scores with an error or a measurement. Earlier versions read it. */

/* The indexed fields, most selective first. Lists of requests include scores, so every filter of
 * such a list needs an index. Dataset rows are indexed by the first two only. */
static const unsigned index_fields[] = {
    QUERY_TAG_id,      QUERY_TAG_trace,   QUERY_TAG_parent,      QUERY_TAG_session,
    QUERY_TAG_user,    QUERY_TAG_code,    QUERY_TAG_prompt,      QUERY_TAG_provider,
    QUERY_TAG_model,   QUERY_TAG_release, QUERY_TAG_name,        QUERY_TAG_key,
    QUERY_TAG_project, QUERY_TAG_source,  QUERY_TAG_model_asked, QUERY_TAG_environment};

static size_t index_count(bool is_dataset)
{
    return is_dataset ? 2 : ARRAY_LEN(index_fields);
}

/* --- keys --- */

void rowdb_key_add(struct rowdb_key *k, const void *p, size_t n)
{
    ASSERT(k->n + n <= sizeof k->bytes);
    memcpy(k->bytes + k->n, p, n);
    k->n += n;
}

struct rowdb_key rowdb_key(char space, const void *rest, size_t n)
{
    struct rowdb_key k = {{space}, 1};

    rowdb_key_add(&k, rest, n);
    return k;
}

struct rowdb_key rowdb_key_end(struct rowdb_key prefix)
{
    memset(prefix.bytes + prefix.n, 0xff, sizeof prefix.bytes - prefix.n);
    prefix.n = sizeof prefix.bytes;
    return prefix;
}

static void index_add_u64(struct rowdb_key *k, uint64_t v)
{
    const uint64_t be = htobe64(v);

    rowdb_key_add(k, &be, sizeof be);
}

static struct sip_id index_hash(const struct rowdb *db, char space, uint64_t first, struct slice s)
{
    return crypto_sip_id(db->hash_key, (const uint64_t[2]){(uint64_t)space, first},
                         s.n > 0 ? s : SLICE(""));
}

void rowdb_group_id(const struct rowdb *db, struct slice team, struct slice dataset,
                    char ret[ROWDB_GROUP_BYTES])
{
    uint64_t of_team = index_hash(db, ROWDB_GROUP, 0, team).v[0];
    uint64_t id = htobe64(index_hash(db, ROWDB_GROUP, of_team, dataset).v[0]);

    memcpy(ret, &id, sizeof id);
}

struct slice rowdb_dataset_of(const struct row *r)
{
    return ROW_IS_PERMANENT(r->kind) ? r->dataset : SLICE("");
}

struct rowdb_key rowdb_row_key(const struct rowdb *db, const struct row *r)
{
    struct sip_id id =
        index_hash(db, ROWDB_ROW, index_hash(db, ROWDB_ROW, 0, r->trace).v[0], r->id);
    char group[ROWDB_GROUP_BYTES];
    struct rowdb_key k;

    rowdb_group_id(db, r->team, rowdb_dataset_of(r), group);
    k = rowdb_key(ROWDB_ROW, group, sizeof group);
    index_add_u64(&k, id.v[0]);
    index_add_u64(&k, id.v[1]);
    return k;
}

/* --- indexes --- */

static struct rowdb_key index_prefix(const struct rowdb *db, const char *group, unsigned index,
                                     struct slice value)
{
    struct rowdb_key k = rowdb_key(ROWDB_INDEX, group, ROWDB_GROUP_BYTES);

    index_add_u64(&k, index_hash(db, ROWDB_INDEX, index, value).v[0]);
    return k;
}

static void index_entry(struct rowdb *db, const struct rowdb_key *row, const struct row *r,
                        struct query_term term, bool add)
{
    struct rowdb_key k = index_prefix(db, row->bytes + 1, term.tag, term.value);

    index_add_u64(&k, ~r->seen_us);
    rowdb_key_add(&k, row->bytes + 1 + ROWDB_GROUP_BYTES, INDEX_ID_BYTES);
    if (add) {
        kv_put(db->kv, rowdb_key_slice(&k), SLICE(""));
    } else {
        kv_delete(db->kv, rowdb_key_slice(&k));
    }
}

static struct query_term index_kind(uint64_t kind)
{
    return (struct query_term){INDEX_KIND, slice_str(row_kind_text(kind))};
}

void rowdb_index(struct rowdb *db, const struct rowdb_key *k, const struct row *r, bool add)
{
    bool is_dataset = rowdb_dataset_of(r).n > 0;

    index_entry(db, k, r, (struct query_term){.tag = INDEX_ALL}, add);
    if (is_dataset) {
        index_entry(db, k, r, index_kind(r->kind), add);
    } else if ((r->code.n | r->status | r->total_us | r->cost_pusd | r->input_tokens) != 0) {
        index_entry(db, k, r, (struct query_term){.tag = INDEX_MEASURED}, add);
    }
    for (size_t i = 0; i < index_count(is_dataset); i++) {
        const struct query_term term = {index_fields[i], query_text_of(r, index_fields[i])};
        if (term.value.n > 0) {
            index_entry(db, k, r, term, add);
        }
    }
}

struct rowdb_key rowdb_index_for(const struct rowdb *db, const struct rowdb_group *g,
                                 const struct query *q)
{
    bool is_dataset = g->dataset.n > 0;

    for (size_t i = 0; i < index_count(is_dataset); i++) {
        for (size_t t = 0; t < q->n_terms; t++) {
            if (q->terms[t].tag == index_fields[i] && q->terms[t].value.n > 0) {
                return index_prefix(db, g->id, index_fields[i], q->terms[t].value);
            }
        }
    }
    return is_dataset && q->has_kind
               ? index_prefix(db, g->id, INDEX_KIND, index_kind(q->kind).value)
               : index_prefix(db, g->id, INDEX_ALL, SLICE(""));
}

bool rowdb_index_seek(struct kv_iter *it, const struct rowdb_key *index, uint64_t at_us)
{
    struct rowdb_key from = *index;

    index_add_u64(&from, ~at_us);
    return kv_iter_seek(it, rowdb_key_slice(index), rowdb_key_slice(&from));
}

uint64_t rowdb_index_time(struct slice entry)
{
    uint64_t be;

    ASSERT(entry.n == INDEX_PREFIX_BYTES + sizeof be + INDEX_ID_BYTES);
    memcpy(&be, entry.p + INDEX_PREFIX_BYTES, sizeof be);
    return ~be64toh(be);
}

struct rowdb_key rowdb_index_row(struct slice entry)
{
    struct rowdb_key k = rowdb_key(ROWDB_ROW, entry.p + 1, ROWDB_GROUP_BYTES);

    rowdb_key_add(&k, entry.p + entry.n - INDEX_ID_BYTES, INDEX_ID_BYTES);
    return k;
}

#include "node/telemetry/query/cluster_query.h"

#include "base/check.h"
#include "node/telemetry/model/score_index.h"
#include "node/telemetry/replication/replication.h"
#include "node/telemetry/rowdb/rowdb.h"
#include "node/telemetry/store/coverage.h"
#include "node/telemetry/store/erasures.h"
#include "node/telemetry/store/peer_calls.h"
#include "raft/state/quotas/team_since.h"

#define PEER_RESULT_BYTES (64u << 20)

static void cluster_query_deliver(struct letter *l)
{
    struct cluster_query *f = CONTAINER_OF(l, struct cluster_query, letter);

    f->done(f);
}

static void cluster_query_list_missing(struct cluster_query *f)
{
    struct fsm *fsm = consensus_fsm(f->by->consensus);

    for (const struct member *m = fsm_member_next(fsm, NULL); m != NULL;
         m = fsm_member_next(fsm, m)) {
        bool has = slice_eq(m->name, slice_str(f->by->node)) && f->local.status == 0;
        for (size_t i = 0; i < f->n; i++) {
            has = has || (f->nodes[i].responded && f->nodes[i].call.to == m->raft_id);
        }
        if (!has && m->raft_id != 0 && f->n_missing < ARRAY_LEN(f->missing)) {
            f->missing[f->n_missing++] = arena_slice(&f->arena, m->name);
        }
    }
}

static bool cluster_query_has_archive(const struct cluster_query *f)
{
    return f->archive.to_archive && f->archive.status == 0;
}

static bool cluster_query_reads_any(const struct query *q, uint64_t teams)
{
    for (const struct query_term *t = q->terms; t < q->terms + q->n_terms; t++) {
        if (t->tag == QUERY_TAG_team && !unsent_has_team(teams, t->value)) {
            return false;
        }
    }
    return true;
}

static void cluster_query_add_name(struct slice *names, size_t *n, size_t max, struct slice name)
{
    size_t i = 0;

    while (i < *n && !slice_eq(names[i], name)) {
        i++;
    }
    if (i == *n && i < max) {
        names[(*n)++] = name;
    }
}

static void cluster_query_list_lost(struct cluster_query *f)
{
    const struct keeper_status *s = &f->by->replication->status;
    struct query q;

    if (s->n_losses == 0 || query_read(f->query, &f->arena, &q, NULL) != 0) {
        return;
    }
    for (const struct keeper_loss *l = s->losses; l < s->losses + s->n_losses; l++) {
        struct slice name = arena_slice(&f->arena, slice_str(l->node));
        if (l->newest_us < q.since_us || (q.until_us > 0 && l->oldest_us >= q.until_us) ||
            (!l->is_unsent && cluster_query_has_archive(f)) ||
            !cluster_query_reads_any(&q, l->teams)) {
            continue;
        }
        cluster_query_add_name(f->lost, &f->n_lost, ARRAY_LEN(f->lost), name);
        cluster_query_add_name(f->missing, &f->n_missing, ARRAY_LEN(f->missing), name);
    }
}

/* Without a quorum, the members that are not linked may have newer rows. */
static void cluster_query_list_unlinked(struct cluster_query *f)
{
    struct consensus_peer all[MEMBERS_MAX];
    size_t n = consensus_peers(f->by->consensus, all, MEMBERS_MAX);

    for (size_t i = 0; i < n; i++) {
        if (!all[i].connected && !slice_eq(all[i].name, slice_str(f->by->node))) {
            f->missing[f->n_missing++] = arena_slice(&f->arena, all[i].name);
        }
    }
}

/* The archive, or a node that lags behind the log, may not have applied an erasure yet. */
static void cluster_query_hide_erased(struct cluster_query *f)
{
    struct erasures *erasures = authored_erasures(f->by->authored);
    size_t n = 0;

    for (size_t i = 0; i < f->page.n; i++) {
        f->has_indirect = f->has_indirect || score_index_is_indirect(&f->page.rows[i]);
        if (!erasures_cover(erasures, &f->page.rows[i])) {
            f->page.rows[n++] = f->page.rows[i];
        }
    }
    f->page.n = n;
}

static void cluster_query_merge_page(struct cluster_query *f)
{
    struct slice results[MEMBERS_MAX + 3] = {
        buf_slice(&f->local.result), buf_slice(&f->archive.result), buf_slice(&f->authored.result)};

    for (size_t i = 0; i < f->n; i++) {
        results[i + 3] = buf_slice(&f->nodes[i].result);
    }
    search_merge(results, f->n + 3, f->limit, &f->arena, &f->page);
    cluster_query_hide_erased(f);
}

static void cluster_query_finish(struct cluster_query *f)
{
    cluster_query_merge_page(f);
    f->letter.deliver = cluster_query_deliver;
    mailbox_send(f->reply, &f->letter);
}

static void cluster_query_on_authored(struct authored_read *r)
{
    struct cluster_query *f = CONTAINER_OF(r, struct cluster_query, authored);

    if (r->stale && f->scope == AUTHORED_ALL) {
        cluster_query_list_unlinked(f);
    }
    if (f->n_missing == 0 && (r->unavailable || (r->stale && f->authored_only))) {
        f->missing[f->n_missing++] = slice_str(f->by->node);
    }
    f->unavailable = r->unavailable && f->authored_only;
    /* During the migration, a later page must find the rows that record stores have given up. */
    f->view = f->scope == AUTHORED_ALL || !f->authored_only ? r->view : 0;
    cluster_query_finish(f);
}

static void cluster_query_part_done(struct cluster_query *f)
{
    if (--f->pending > 0) {
        return;
    }
    if (f->scope != AUTHORED_ALL) {
        cluster_query_list_missing(f);
        cluster_query_list_lost(f);
    }
    if (f->scope == AUTHORED_NONE || f->is_answered) {
        cluster_query_finish(f);
        return;
    }
    if (f->authored_only) {
        authored_filter(f->by->authored, &f->local.result);
        for (size_t i = 0; i < f->n; i++) {
            authored_filter(f->by->authored, &f->nodes[i].result);
        }
    }
    f->authored.query = f->query;
    f->authored.alone = f->scope == AUTHORED_ALL;
    f->authored.done = cluster_query_on_authored;
    authored_read(f->by->authored, &f->authored);
}

static void cluster_query_on_local(struct records_query *a)
{
    cluster_query_part_done(CONTAINER_OF(a, struct cluster_query, local));
}

/* Returns whether the nodes hold the query's period. They never evict authored rows. */
static bool cluster_query_is_held(struct cluster_query *f)
{
    const struct coverage *c = records_coverage(f->by->records);
    struct query q;

    return query_read(f->query, &f->arena, &q, NULL) == 0 &&
           q.since_us >=
               (f->scope == AUTHORED_ALL ? c->us[COVERAGE_INHERITED] : coverage_horizon_us(c));
}

static void cluster_query_on_archive(struct records_query *a)
{
    struct cluster_query *f = CONTAINER_OF(a, struct cluster_query, archive);

    if (a->status != 0 && !cluster_query_is_held(f)) {
        f->missing[f->n_missing++] = slice_str(records_archive_name(f->by->records));
    }
    cluster_query_part_done(f);
}

static void cluster_query_on_peer(struct consensus_call *k, int status, struct slice result)
{
    struct peer_query *node = CONTAINER_OF(k, struct peer_query, call);

    if (status == 0) {
        node->responded = true;
        buf_add_slice(&node->result, result);
    }
    cluster_query_part_done(node->parent);
}

static void cluster_query_call(struct cluster_query *f, uint64_t to)
{
    struct peer_query *node = &f->nodes[f->n++];

    node->parent = f;
    buf_init(&node->result, PEER_RESULT_BYTES);
    node->call = (struct consensus_call){
        .to = to, .what = RECORDS_CALL_QUERY, .body = f->query, .cb = cluster_query_on_peer};
    consensus_call(f->by->consensus, &node->call);
}

/* Call this after the other nodes have been asked. */
static void cluster_query_ask_here(struct cluster_query *f)
{
    f->pending = f->n + 1;
    records_query_init(&f->local, f->query, f->by->raft_mailbox, cluster_query_on_local);
    if (records_archive_name(f->by->records) != NULL &&
        (f->scope != AUTHORED_ALL || !cluster_query_is_held(f))) {
        f->pending++;
        records_query_init(&f->archive, f->query, f->by->raft_mailbox, cluster_query_on_archive);
        f->archive.to_archive = true;
        f->archive.targets = f->targets;
        records_query(f->by->records, &f->archive);
    }
    if (f->scope == AUTHORED_ALL) {
        cluster_query_part_done(f);
    } else {
        records_query(f->by->records, &f->local);
    }
}

/* The last `since` of a query counts. */
static void cluster_query_skip_earlier_team(struct cluster_query *f, const struct query *q)
{
    for (const struct query_term *t = q->terms; t < q->terms + q->n_terms; t++) {
        const int64_t ms =
            t->tag == QUERY_TAG_team ? team_since_ms(consensus_fsm(f->by->consensus), t->value) : 0;

        if ((uint64_t)ms * 1000 > q->since_us) {
            f->query = slice_str(
                arena_printf(&f->arena, "%.*s&since=%lld", SLICE_FMT(f->query), (long long)ms));
        }
    }
}

static void cluster_query_on_raft(struct letter *l)
{
    struct cluster_query *f = CONTAINER_OF(l, struct cluster_query, letter);
    uint64_t others[MEMBERS_MAX];
    struct query q;
    size_t n;

    if (query_read(f->query, &f->arena, &q, NULL) == 0) {
        f->scope = authored_scope_of(f->by->authored, &q);
        f->authored_only = q.has_kind || q.lasting;
        cluster_query_skip_earlier_team(f, &q);
    }
    n = f->scope == AUTHORED_ALL ? 0 : consensus_others(f->by->consensus, others, MEMBERS_MAX);
    for (size_t i = 0; i < n; i++) {
        cluster_query_call(f, others[i]);
    }
    cluster_query_ask_here(f);
}

static void cluster_query_send(struct cluster_query *f, struct slice query)
{
    arena_init(&f->arena, NULL);
    f->query = arena_slice(&f->arena, query);
    f->letter.deliver = cluster_query_on_raft;
    mailbox_send(f->by->raft_mailbox, &f->letter);
}

void cluster_query_begin(struct cluster_query *f, const struct cluster_query_env *by,
                         struct slice query, size_t limit, struct mailbox *reply,
                         void (*done)(struct cluster_query *f))
{
    *f = (struct cluster_query){.by = by, .limit = limit, .reply = reply, .done = done};
    cluster_query_send(f, query);
}

void cluster_query_page(struct cluster_query *f, const struct cluster_query_env *by,
                        struct slice query, uint64_t view, struct mailbox *reply,
                        void (*done)(struct cluster_query *f))
{
    *f = (struct cluster_query){.by = by, .limit = QUERY_LIMIT_MAX, .reply = reply, .done = done};
    f->authored = (struct authored_read){.view = view, .more_pages = true};
    cluster_query_send(f, query);
}

void cluster_query_select(struct cluster_query *f, const struct cluster_query_env *by,
                          struct slice query, struct rowdb_select *select, struct mailbox *reply,
                          void (*done)(struct cluster_query *f))
{
    *f = (struct cluster_query){.by = by, .limit = QUERY_LIMIT_MAX, .reply = reply, .done = done};
    f->authored = (struct authored_read){.select = select, .more_pages = true};
    if (select != NULL) {
        f->targets = (struct query_targets){select->targets, select->asks_indirect};
    }
    cluster_query_send(f, query);
}

void cluster_query_next(struct cluster_query *f, struct slice query, bool is_answered)
{
    const struct cluster_query last = *f;

    *f = (struct cluster_query){.by = last.by,
                                .limit = last.limit,
                                .reply = last.reply,
                                .done = last.done,
                                .targets = last.targets,
                                .is_answered = is_answered};
    f->authored = (struct authored_read){.view = last.view, .more_pages = true};
    cluster_query_send(f, query);
}

void cluster_query_end(struct cluster_query *f)
{
    for (size_t i = 0; i < f->n; i++) {
        buf_deinit(&f->nodes[i].result);
    }
    buf_deinit(&f->authored.result);
    buf_deinit(&f->archive.result);
    buf_deinit(&f->archive.query);
    buf_deinit(&f->local.result);
    buf_deinit(&f->local.query);
    arena_deinit(&f->arena);
}

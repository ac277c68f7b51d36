/* SYNC and its answers as frames. */
#include <string.h>

#include "base/check.h"
#include "raft/link/wire.h"
#include "raft/link/wire_i.h"

#define ITEM_FIELDS   21
#define CELL_FIELDS   (USAGE_DIMS_BASIC + 9) /* An amount is two. */
#define DETAIL_FIELDS (USAGE_DETAIL_FIELDS + 2)
#define PRICE_FIELDS  (USAGE_PRICE_FIELDS + 2)
#define GRANT_FIELDS  13
#define TICKET_FIELDS 4
#define TEXT_MAX      512

static void wire_item(struct packer *k, const struct sync_item *i)
{
    pack_u64(k, i->acct);
    pack_u64(k, i->wid);
    pack_i128(k, i->S);
    pack_i128(k, i->R);
    pack_i128(k, i->O);
    pack_i128(k, i->free);
    pack_i128(k, i->gross);
    pack_i128(k, i->refund);
    pack_i128(k, i->wmax);
    pack_i128(k, i->ask);
    pack_i128(k, i->need);
    pack_u64(k, i->refused);
}

static void wire_cell(struct packer *k, const struct sync_cell *c)
{
    pack_u64(k, c->worker);
    pack_u64(k, c->hour);
    for (int i = 0; i < USAGE_DIMS_BASIC; i++) {
        pack_bin(k, c->dims.at[i]);
    }
    pack_u64(k, c->sums.requests);
    pack_u64(k, c->sums.errors);
    pack_u64(k, c->sums.input_tokens);
    pack_u64(k, c->sums.cached_tokens);
    pack_u64(k, c->sums.output_tokens);
    pack_i128(k, c->sums.cost_pusd);
}

static bool wire_has_detail(const struct sync_req *m)
{
    for (size_t i = 0; i < m->n_cells; i++) {
        if (usage_has_detail(&m->cells[i].dims, &m->cells[i].sums)) {
            return true;
        }
    }
    return false;
}

static void wire_detail(struct packer *k, const struct sync_req *m)
{
    pack_array(k, (uint32_t)m->n_cells * DETAIL_FIELDS);
    for (const struct sync_cell *c = m->cells; c < m->cells + m->n_cells; c++) {
        pack_bin(k, c->dims.at[USAGE_TIER]);
        pack_bin(k, c->dims.at[USAGE_DAY]);
        pack_u64(k, c->sums.cache_write_tokens);
        pack_i128(k, c->sums.cache_write_pusd);
        pack_i128(k, c->sums.tool_fees_pusd);
    }
}

static bool wire_has_prices(const struct sync_req *m)
{
    for (size_t i = 0; i < m->n_cells; i++) {
        if (usage_has_prices(&m->cells[i].dims, &m->cells[i].sums)) {
            return true;
        }
    }
    return false;
}

static void wire_prices(struct packer *k, const struct sync_req *m)
{
    pack_array(k, (uint32_t)m->n_cells * PRICE_FIELDS);
    for (const struct sync_cell *c = m->cells; c < m->cells + m->n_cells; c++) {
        pack_i128(k, usage_sums_list(&c->sums));
        pack_i128(k, usage_sums_charged(&c->sums));
        pack_u64(k, c->sums.rated_requests);
    }
}

static bool wire_has_payers(const struct sync_req *m)
{
    for (size_t i = 0; i < m->n_cells; i++) {
        if (m->cells[i].dims.at[USAGE_PAYERS].n > 0) {
            return true;
        }
    }
    return false;
}

static void wire_payers(struct packer *k, const struct sync_req *m)
{
    pack_array(k, (uint32_t)m->n_cells);
    for (const struct sync_cell *c = m->cells; c < m->cells + m->n_cells; c++) {
        pack_bin(k, c->dims.at[USAGE_PAYERS]);
    }
}

static bool wire_has_doubt(const struct sync_req *m)
{
    for (size_t i = 0; i < m->n_items; i++) {
        if (m->items[i].doubt > 0) {
            return true;
        }
    }
    return false;
}

static void wire_doubt(struct packer *k, const struct sync_req *m)
{
    pack_array(k, (uint32_t)m->n_items * 2);
    for (size_t i = 0; i < m->n_items; i++) {
        pack_i128(k, m->items[i].doubt);
    }
}

/* Each optional field needs all that come before it. */
void wire_sync(struct buf *out, const struct sync_req *m)
{
    const bool has_doubt = wire_has_doubt(m), paid = has_doubt || wire_has_payers(m);
    const bool priced = paid || wire_has_prices(m), detailed = priced || wire_has_detail(m);
    struct packer k;

    pack_begin(&k, out, WIRE_SYNC, 7u + detailed + priced + paid + has_doubt);
    pack_bin(&k, m->node);
    pack_u64(&k, m->inc);
    pack_u64(&k, m->seq);
    pack_array(&k, (uint32_t)m->n_items * ITEM_FIELDS);
    for (size_t i = 0; i < m->n_items; i++) {
        wire_item(&k, &m->items[i]);
    }
    pack_array(&k, (uint32_t)m->n_cells * CELL_FIELDS);
    for (size_t i = 0; i < m->n_cells; i++) {
        wire_cell(&k, &m->cells[i]);
    }
    pack_array(&k, (uint32_t)m->n_tickets * TICKET_FIELDS);
    for (size_t i = 0; i < m->n_tickets; i++) {
        pack_u64(&k, m->tickets[i].id);
        pack_u64(&k, m->tickets[i].acct);
        pack_i128(&k, m->tickets[i].w);
    }
    pack_array(&k, (uint32_t)m->n_items * 2);
    for (size_t i = 0; i < m->n_items; i++) {
        pack_i128(&k, m->items[i].unsure);
    }
    if (detailed) {
        wire_detail(&k, m);
    }
    if (priced) {
        wire_prices(&k, m);
    }
    if (paid) {
        wire_payers(&k, m);
    }
    if (has_doubt) {
        wire_doubt(&k, m);
    }
    pack_end(&k);
}

static void wire_read_item(struct reader *r, struct sync_item *i)
{
    i->acct = read_u64(r, UINT64_MAX);
    i->wid = (uint32_t)read_u64(r, UINT32_MAX);
    i->S = read_i128(r);
    i->R = read_i128(r);
    i->O = read_i128(r);
    i->free = read_i128(r);
    i->gross = read_i128(r);
    i->refund = read_i128(r);
    i->wmax = read_i128(r);
    i->ask = read_i128(r);
    i->need = read_i128(r);
    i->refused = read_u64(r, 1) != 0;
}

static void wire_read_cell(struct reader *r, struct arena *a, struct sync_cell *c)
{
    *c = (struct sync_cell){
        .dims.at = {[USAGE_TIER] = SLICE(""), [USAGE_DAY] = SLICE(""), [USAGE_PAYERS] = SLICE("")}};
    c->worker = (uint32_t)read_u64(r, UINT16_MAX);
    c->hour = (uint32_t)read_u64(r, UINT32_MAX);
    for (int i = 0; i < USAGE_DIMS_BASIC; i++) {
        c->dims.at[i] = arena_slice(a, read_bin(r, TEXT_MAX));
    }
    c->sums.requests = read_u64(r, UINT64_MAX);
    c->sums.errors = read_u64(r, UINT64_MAX);
    c->sums.input_tokens = read_u64(r, UINT64_MAX);
    c->sums.cached_tokens = read_u64(r, UINT64_MAX);
    c->sums.output_tokens = read_u64(r, UINT64_MAX);
    c->sums.cost_pusd = read_i128(r);
}

static void wire_read_unsure(struct reader *r, struct sync_req *ret)
{
    struct reader list = read_array(r, SYNC_ITEMS_MAX * 2);

    for (size_t i = 0; i < ret->n_items; i++) {
        ret->items[i].unsure = read_i128(&list);
        ret->items[i].doubt = 0;
    }
    read_end(r, &list);
}

/* This field is there only if a cell has details. */
static void wire_read_detail(struct reader *r, struct arena *a, struct sync_req *ret)
{
    struct reader list;

    if (r->bad || r->i == r->n) {
        return;
    }
    list = read_array(r, SYNC_CELLS_MAX * DETAIL_FIELDS);
    for (struct sync_cell *c = ret->cells; c < ret->cells + ret->n_cells; c++) {
        c->dims.at[USAGE_TIER] = arena_slice(a, read_bin(&list, USAGE_TIER_BYTES_MAX));
        c->dims.at[USAGE_DAY] = arena_slice(a, read_bin(&list, USAGE_DAY_BYTES_MAX));
        c->sums.cache_write_tokens = read_u64(&list, UINT64_MAX);
        c->sums.cache_write_pusd = read_i128(&list);
        c->sums.tool_fees_pusd = read_i128(&list);
    }
    read_end(r, &list);
}

/* This field follows the details, and only if a cell has other amounts than its cost. */
static void wire_read_prices(struct reader *r, struct sync_req *ret)
{
    struct reader list;

    if (r->bad || r->i == r->n) {
        return;
    }
    list = read_array(r, SYNC_CELLS_MAX * PRICE_FIELDS);
    for (struct sync_cell *c = ret->cells; c < ret->cells + ret->n_cells; c++) {
        const i128 list_pusd = read_i128(&list), charged_pusd = read_i128(&list);
        if ((list_pusd | charged_pusd | c->sums.cost_pusd) < 0) {
            list.bad = true;
            break;
        }
        usage_sums_set_prices(&c->sums, list_pusd, charged_pusd);
        c->sums.rated_requests = read_u64(&list, UINT64_MAX);
    }
    read_end(r, &list);
}

/* This field follows the prices, and only if a prepaid account pays for a cell. */
static void wire_read_payers(struct reader *r, struct arena *a, struct sync_req *ret)
{
    struct reader list;

    if (r->bad || r->i == r->n) {
        return;
    }
    list = read_array(r, SYNC_CELLS_MAX);
    for (struct sync_cell *c = ret->cells; c < ret->cells + ret->n_cells; c++) {
        c->dims.at[USAGE_PAYERS] = arena_slice(a, read_bin(&list, USAGE_TEXT_BYTES_MAX));
    }
    read_end(r, &list);
}

static void wire_read_doubt(struct reader *r, struct sync_req *ret)
{
    struct reader list;

    if (r->bad || r->i == r->n) {
        return;
    }
    list = read_array(r, SYNC_ITEMS_MAX * 2);
    for (size_t i = 0; i < ret->n_items; i++) {
        ret->items[i].doubt = read_i128(&list);
        list.bad = list.bad || ret->items[i].doubt < 0;
    }
    read_end(r, &list);
}

static void wire_read_tickets(struct reader *r, struct arena *a, struct sync_req *ret)
{
    struct reader list = read_array(r, SYNC_TICKETS_MAX * TICKET_FIELDS);

    ret->n_tickets = list.n / TICKET_FIELDS;
    ret->tickets = arena_alloc(a, (ret->n_tickets + 1) * sizeof *ret->tickets);
    for (size_t i = 0; i < ret->n_tickets; i++) {
        struct sync_ticket *t = &ret->tickets[i];
        t->id = read_u64(&list, UINT64_MAX);
        t->acct = read_u64(&list, UINT64_MAX);
        t->w = read_i128(&list);
    }
    read_end(r, &list);
}

int wire_read_sync(struct slice body, struct arena *a, struct sync_req *ret)
{
    struct reader list;
    struct frame f;

    frame_open(&f, body);
    ret->node = arena_slice(a, read_bin(&f.r, NAME_BYTES_MAX));
    ret->inc = (uint32_t)read_u64(&f.r, UINT32_MAX);
    ret->seq = read_u64(&f.r, UINT64_MAX);
    list = read_array(&f.r, SYNC_ITEMS_MAX * ITEM_FIELDS);
    ret->n_items = list.n / ITEM_FIELDS;
    ret->items = arena_alloc(a, (ret->n_items + 1) * sizeof *ret->items);
    for (size_t i = 0; i < ret->n_items; i++) {
        wire_read_item(&list, &ret->items[i]);
    }
    read_end(&f.r, &list);
    list = read_array(&f.r, SYNC_CELLS_MAX * CELL_FIELDS);
    ret->n_cells = list.n / CELL_FIELDS;
    ret->cells = arena_alloc(a, (ret->n_cells + 1) * sizeof *ret->cells);
    for (size_t i = 0; i < ret->n_cells; i++) {
        wire_read_cell(&list, a, &ret->cells[i]);
    }
    read_end(&f.r, &list);
    wire_read_tickets(&f.r, a, ret);
    wire_read_unsure(&f.r, ret);
    wire_read_detail(&f.r, a, ret);
    wire_read_prices(&f.r, ret);
    wire_read_payers(&f.r, a, ret);
    wire_read_doubt(&f.r, ret);
    return frame_close(&f);
}

static void wire_grant(struct packer *k, const struct sync_grant *g)
{
    pack_u64(k, g->acct);
    pack_u64(k, g->wid);
    pack_i128(k, g->G);
    pack_u64(k, g->flags);
    pack_i128(k, g->keep);
    pack_i128(k, g->left);
    pack_i128(k, g->limit);
    pack_i64(k, g->win_left_ms);
    pack_i64(k, g->resets_at_ms);
}

void wire_sync_reply(struct buf *out, const struct sync_reply *m)
{
    bool withholds = m->resumes > 0; /* That field comes after the list. */
    struct packer k;

    for (size_t i = 0; i < m->n_grants; i++) {
        withholds = withholds || m->grants[i].withheld != 0;
    }
    pack_begin(&k, out, WIRE_SYNC_REPLY, 5u + withholds + (m->resumes > 0));
    pack_i64(&k, m->status);
    pack_u64(&k, m->inc);
    pack_u64(&k, m->seq);
    pack_i64(&k, m->now_ms);
    pack_array(&k, (uint32_t)m->n_grants * GRANT_FIELDS);
    for (size_t i = 0; i < m->n_grants; i++) {
        wire_grant(&k, &m->grants[i]);
    }
    if (withholds) {
        pack_array(&k, (uint32_t)m->n_grants * 2); /* An amount is two fields. */
        for (size_t i = 0; i < m->n_grants; i++) {
            pack_i128(&k, m->grants[i].withheld);
        }
    }
    if (m->resumes > 0) {
        pack_u64(&k, m->resumes);
    }
    pack_end(&k);
}

#define GRANTS_MAX (2 * SYNC_ITEMS_MAX) /* An item of a window that has ended gets two. */

static void wire_read_grant(struct reader *r, struct sync_grant *g)
{
    g->acct = read_u64(r, UINT64_MAX);
    g->wid = (uint32_t)read_u64(r, UINT32_MAX);
    g->G = read_i128(r);
    g->flags = (uint32_t)read_u64(r, UINT32_MAX);
    g->keep = read_i128(r);
    g->left = read_i128(r);
    g->limit = read_i128(r);
    g->win_left_ms = read_i64(r);
    g->resets_at_ms = read_i64(r);
    g->withheld = 0;
}

int wire_read_sync_reply(struct slice body, struct arena *a, struct sync_reply *ret)
{
    struct reader list;
    struct frame f;

    frame_open(&f, body);
    ret->status = (int)read_i64(&f.r);
    ret->inc = (uint32_t)read_u64(&f.r, UINT32_MAX);
    ret->seq = read_u64(&f.r, UINT64_MAX);
    ret->now_ms = read_i64(&f.r);
    list = read_array(&f.r, GRANTS_MAX * GRANT_FIELDS);
    ret->n_grants = list.n / GRANT_FIELDS;
    ret->grants = arena_alloc(a, (ret->n_grants + 1) * sizeof *ret->grants);
    for (size_t i = 0; i < ret->n_grants; i++) {
        wire_read_grant(&list, &ret->grants[i]);
    }
    read_end(&f.r, &list);
    if (!f.r.bad && f.r.i < f.r.n) {
        list = read_array(&f.r, GRANTS_MAX * 2);
        for (size_t i = 0; i < ret->n_grants; i++) {
            ret->grants[i].withheld = read_i128(&list);
        }
        read_end(&f.r, &list);
    }
    ret->resumes = !f.r.bad && f.r.i < f.r.n ? (uint32_t)read_u64(&f.r, UINT32_MAX) : 0;
    return frame_close(&f);
}

void wire_recall(struct buf *out, const struct sync_recall *m)
{
    struct packer k;

    pack_begin(&k, out, WIRE_RECALL, 2);
    pack_u64(&k, m->acct);
    pack_u64(&k, m->wid);
    pack_end(&k);
}

int wire_read_recall(struct slice body, struct arena *a, struct sync_recall *ret)
{
    struct frame f;

    (void)a;
    frame_open(&f, body);
    ret->acct = read_u64(&f.r, UINT64_MAX);
    ret->wid = (uint32_t)read_u64(&f.r, UINT32_MAX);
    return frame_close(&f);
}

/* What nodes and the leader tell each other of providers, as frames. A frame has up to seven lists,
 * and readers skip those that they do not know. The zeros stand for fields that only nodes of
 * feature level 12 use, and mean "nothing" to them. */
#include "raft/link/wire.h"
#include "raft/link/wire_i.h"

#define CELL_FIELDS    7  /* Of each cell, in the first list, */
#define MORE_FIELDS    5  /* in the second, */
#define WAITING_FIELDS 4  /* in the third, */
#define UNUSED_FIELDS  19 /* and in the fourth. */
#define SYMPTOM_FIELDS 11
#define SYMPTOM_UNUSED 4
#define MOVE_FIELDS    5
#define USUAL_FIELDS   6
#define MORE_ERRORS    3 /* From this number on, a leader of feature level 12 opens a breaker. */

enum { CELL_UNUSED = 1, CELL_OVER = 2, CELL_NEWS = 4 };

static void health_pack_zeros(struct packer *k, size_t n)
{
    while (n-- > 0) {
        pack_u64(k, 0);
    }
}

static void health_skip(struct reader *r, size_t n)
{
    while (n-- > 0) {
        (void)read_u64(r, UINT64_MAX);
    }
}

static void health_pack_more(struct packer *k, const struct health_report *m)
{
    pack_array(k, (uint32_t)m->n * MORE_FIELDS);
    for (size_t i = 0; i < m->n; i++) {
        pack_u64(k, m->cells[i].first_us);
        pack_u64(k, m->cells[i].token_us);
        pack_u64(k, m->cells[i].has_errors ? MORE_ERRORS : 0);
        pack_u64(k, m->cells[i].checks);
        pack_u64(k, m->cells[i].verdict);
    }
    pack_array(k, (uint32_t)m->n * WAITING_FIELDS);
    for (size_t i = 0; i < m->n; i++) {
        pack_u64(k, m->cells[i].waiting);
        health_pack_zeros(k, WAITING_FIELDS - 1);
    }
}

static void health_read_more(struct reader *r, struct health_report *m)
{
    struct reader list = read_array(r, (uint32_t)m->n * MORE_FIELDS);

    for (size_t i = 0; i < m->n; i++) {
        m->cells[i].first_us = (uint32_t)read_u64(&list, UINT32_MAX);
        m->cells[i].token_us = (uint32_t)read_u64(&list, UINT32_MAX);
        m->cells[i].has_errors = read_u64(&list, UINT32_MAX) > 0;
        m->cells[i].checks = read_u64(&list, 1) == 1;
        m->cells[i].verdict = (enum health_verdict)read_u64(&list, HEALTH_DOWN);
    }
    read_end(r, &list);
}

static void health_read_waiting(struct reader *r, struct health_report *m)
{
    struct reader list = read_array(r, (uint32_t)m->n * WAITING_FIELDS);

    for (size_t i = 0; i < m->n; i++) {
        m->cells[i].waiting = (uint32_t)read_u64(&list, UINT32_MAX);
        health_skip(&list, WAITING_FIELDS - 1);
    }
    read_end(r, &list);
}

static void health_pack_symptoms(struct packer *k, const struct health_report *m)
{
    pack_array(k, (uint32_t)m->n_symptoms * SYMPTOM_FIELDS);
    for (size_t i = 0; i < m->n_symptoms; i++) {
        const struct health_symptom *s = &m->symptoms[i];

        pack_bin(k, s->cell);
        pack_bin(k, s->credential);
        pack_u64(k, s->cause);
        pack_u64(k, s->is_confirmed);
        pack_u64(k, s->age_ms);
        pack_bin(k, s->to);
        pack_u64(k, s->n_diverted);
        health_pack_zeros(k, SYMPTOM_UNUSED);
    }
}

static struct slice health_read_name(struct reader *r, struct arena *a)
{
    const struct slice name = arena_slice(a, read_bin(r, NAME_BYTES_MAX));

    r->bad = r->bad || slice_find(name, 0) < name.n;
    return name;
}

static void health_read_symptoms(struct reader *r, struct arena *a, struct health_report *m)
{
    struct reader list = read_array(r, HEALTH_SYMPTOMS_MAX * SYMPTOM_FIELDS);

    m->n_symptoms = list.n / SYMPTOM_FIELDS;
    m->symptoms = arena_zalloc(a, (m->n_symptoms + 1) * sizeof *m->symptoms);
    for (size_t i = 0; i < m->n_symptoms; i++) {
        struct health_symptom *s = &m->symptoms[i];

        s->cell = health_read_name(&list, a);
        s->credential = health_read_name(&list, a);
        s->cause = (enum incident_cause)read_u64(&list, INCIDENT_CAUSE_N_ - 1);
        s->is_confirmed = read_u64(&list, 1) == 1;
        s->age_ms = (uint32_t)read_u64(&list, UINT32_MAX);
        s->to = health_read_name(&list, a);
        s->n_diverted = (uint32_t)read_u64(&list, UINT32_MAX);
        (void)read_u64(&list, UINT64_MAX);
        for (size_t n = 1; n < SYMPTOM_UNUSED; n++) {
            (void)read_i64(&list);
        }
    }
    read_end(r, &list);
}

static void health_pack_moves(struct packer *k, const struct health_report *m)
{
    pack_array(k, (uint32_t)m->n_moves * MOVE_FIELDS);
    for (size_t i = 0; i < m->n_moves; i++) {
        pack_bin(k, m->moves[i].cell);
        pack_u64(k, m->moves[i].credential);
        pack_u64(k, m->moves[i].class);
        pack_u64(k, m->moves[i].cause);
        pack_u64(k, m->moves[i].age_ms);
    }
}

static void health_read_moves(struct reader *r, struct arena *a, struct health_report *m)
{
    struct reader list = read_array(r, HEALTH_SYMPTOMS_MAX * MOVE_FIELDS);

    m->n_moves = list.n / MOVE_FIELDS;
    m->moves = arena_zalloc(a, (m->n_moves + 1) * sizeof *m->moves);
    for (size_t i = 0; i < m->n_moves; i++) {
        m->moves[i].cell = health_read_name(&list, a);
        m->moves[i].credential = read_u64(&list, UINT64_MAX);
        m->moves[i].class = (uint8_t)read_u64(&list, UINT8_MAX);
        m->moves[i].cause = (enum incident_cause)read_u64(&list, INCIDENT_CAUSE_N_ - 1);
        m->moves[i].age_ms = (uint32_t)read_u64(&list, UINT32_MAX);
        list.bad = list.bad || m->moves[i].cell.n == 0;
    }
    read_end(r, &list);
}

static void health_pack_usuals(struct packer *k, const struct health_report *m)
{
    pack_array(k, (uint32_t)m->n_usuals * USUAL_FIELDS);
    for (size_t i = 0; i < m->n_usuals; i++) {
        pack_bin(k, m->usuals[i].cell);
        pack_bin(k, m->usuals[i].asker);
        pack_u64(k, m->usuals[i].class);
        pack_u64(k, m->usuals[i].n);
        pack_u64(k, m->usuals[i].p80_ms);
        pack_u64(k, m->usuals[i].p99_ms);
    }
}

static void health_read_usuals(struct reader *r, struct arena *a, struct health_report *m)
{
    struct reader list = read_array(r, HEALTH_USUALS_MAX * USUAL_FIELDS);

    m->n_usuals = list.n / USUAL_FIELDS;
    m->usuals = arena_zalloc(a, (m->n_usuals + 1) * sizeof *m->usuals);
    for (size_t i = 0; i < m->n_usuals; i++) {
        m->usuals[i].cell = health_read_name(&list, a);
        m->usuals[i].asker = health_read_name(&list, a);
        m->usuals[i].class = (uint8_t)read_u64(&list, UINT8_MAX);
        m->usuals[i].n = (uint32_t)read_u64(&list, UINT32_MAX);
        m->usuals[i].p80_ms = (uint32_t)read_u64(&list, UINT32_MAX);
        m->usuals[i].p99_ms = (uint32_t)read_u64(&list, UINT32_MAX);
    }
    read_end(r, &list);
}

void wire_health(struct buf *out, enum wire_type type, const struct health_report *m)
{
    const bool has_usuals = m->n_usuals > 0;
    const bool has_trouble = m->n_symptoms + m->n_moves > 0 || has_usuals;
    struct packer k;

    pack_begin(&k, out, (uint8_t)type, has_usuals ? 8 : has_trouble ? 7 : 4);
    pack_bin(&k, m->node);
    pack_array(&k, (uint32_t)m->n * CELL_FIELDS);
    for (size_t i = 0; i < m->n; i++) {
        const struct health_cell *c = &m->cells[i];
        pack_bin(&k, c->cell);
        pack_u64(&k, c->good);
        pack_u64(&k, c->bad);
        pack_u64(&k, 0);
        pack_u64(&k, c->cool_ms < HEALTH_COOL_MS ? c->cool_ms : HEALTH_COOL_MS);
        pack_u64(&k, 0);
        pack_u64(&k, (c->cool_over ? CELL_OVER : 0) | (c->is_news ? CELL_NEWS : 0));
    }
    health_pack_more(&k, m);
    if (has_trouble) {
        pack_array(&k, (uint32_t)m->n * UNUSED_FIELDS);
        health_pack_zeros(&k, m->n * UNUSED_FIELDS);
        health_pack_symptoms(&k, m);
        health_pack_moves(&k, m);
    }
    if (has_usuals) {
        health_pack_usuals(&k, m);
    }
    pack_end(&k);
}

int wire_read_health(struct slice body, struct arena *a, struct health_report *ret)
{
    struct reader list;
    struct frame f;

    frame_open(&f, body);
    *ret = (struct health_report){.node = arena_slice(a, read_bin(&f.r, NAME_BYTES_MAX))};
    list = read_array(&f.r, HEALTH_CELLS_MAX * CELL_FIELDS);
    ret->n = list.n / CELL_FIELDS;
    ret->cells = arena_zalloc(a, (ret->n + 1) * sizeof *ret->cells);
    for (size_t i = 0; i < ret->n; i++) {
        struct health_cell *c = &ret->cells[i];
        uint64_t flags;
        c->cell = health_read_name(&list, a);
        c->good = (uint32_t)read_u64(&list, HEALTH_COUNTS_MAX);
        c->bad = (uint32_t)read_u64(&list, HEALTH_COUNTS_MAX);
        health_skip(&list, 1);
        c->cool_ms = (uint32_t)read_u64(&list, HEALTH_COOL_MS);
        health_skip(&list, 1);
        flags = read_u64(&list, CELL_UNUSED | CELL_OVER | CELL_NEWS);
        c->cool_over = (flags & CELL_OVER) != 0;
        c->is_news = (flags & CELL_NEWS) != 0;
        list.bad = list.bad || c->cell.n == 0;
    }
    read_end(&f.r, &list);
    if (f.r.i < f.r.n) {
        health_read_more(&f.r, ret);
    }
    if (f.r.i < f.r.n) {
        health_read_waiting(&f.r, ret);
    }
    if (f.r.i < f.r.n) {
        list = read_array(&f.r, (uint32_t)ret->n * UNUSED_FIELDS);
        read_end(&f.r, &list);
    }
    if (f.r.i < f.r.n) {
        health_read_symptoms(&f.r, a, ret);
    }
    if (f.r.i < f.r.n) {
        health_read_moves(&f.r, a, ret);
    }
    if (f.r.i < f.r.n) {
        health_read_usuals(&f.r, a, ret);
    }
    return frame_close(&f);
}

#include "raft/usage/usage_scan.h"

#include "base/check.h"
#include "base/mem.h"
#include "raft/state/roster.h"
#include "raft/state/usage.h"

/* In order of time, but for what is moving from one to the next just then. */
static const enum fsm_table usage_scan_tables[] = {FSM_T_USAGE_DAY, FSM_T_USAGE_HOUR, FSM_T_USAGE};
#define USAGE_SCAN_TABLES ARRAY_LEN(usage_scan_tables)

struct usage_scan {
    struct table tables[USAGE_SCAN_TABLES];
    struct table people;
    size_t at;
    const struct table_rec *last; /* The last row of tables[at]; NULL: none yet. */
    uint32_t from, to;
    struct table members; /* Their index. */
};

static struct slice usage_scan_node(const struct usage_scan *s, uint32_t node)
{
    struct slice name = roster_by_node(&s->members, node);

    return name.n > 0 ? name : slice_str(node == USAGE_NODE_RECOVERED ? "recovered" : "departed");
}

struct usage_scan *usage_scan_new(const struct fsm *f, uint32_t from, uint32_t to)
{
    struct usage_scan *s = mem_zalloc(sizeof *s);

    for (size_t i = 0; i < USAGE_SCAN_TABLES; i++) {
        s->tables[i] = table_clone(&f->tables[usage_scan_tables[i]]);
    }
    s->people = table_clone(&f->tables[FSM_T_PERSON]);
    s->from = from;
    s->to = to;
    s->members = table_clone(&f->tables[FSM_X_MEMBER]);
    return s;
}

void usage_scan_free(struct usage_scan *s)
{
    if (s == NULL) {
        return;
    }
    for (size_t i = 0; i < USAGE_SCAN_TABLES; i++) {
        table_deinit(&s->tables[i]);
    }
    table_deinit(&s->people);
    table_deinit(&s->members);
    mem_free(s);
}

static const struct table_rec *usage_scan_step(struct usage_scan *s)
{
    char from[4];

    if (s->last != NULL) {
        return table_next(&s->tables[s->at], table_key(s->last), false);
    }
    for (size_t i = 0; i < sizeof from; i++) {
        from[i] = (char)(s->from >> (24 - 8 * i));
    }
    return table_next(&s->tables[s->at], slice_of(from, sizeof from), true);
}

struct slice usage_scan_user(const struct usage_scan *s, struct slice name)
{
    return fsm_person_of_alias(&s->people, name);
}

bool usage_scan_next(struct usage_scan *s, struct usage_row *ret)
{
    const struct usage_cell *c;

    for (; s->at < USAGE_SCAN_TABLES; s->at++, s->last = NULL) {
        do {
            s->last = usage_scan_step(s);
            c = table_head(s->last);
        } while (c != NULL && c->hour <= s->to &&
                 slice_starts(c->dims.at[USAGE_TAGS], SLICE(USAGE_TAGS_HELD)));
        if (c != NULL && c->hour <= s->to) {
            *ret = (struct usage_row){.hour = c->hour,
                                      .is_day = usage_scan_tables[s->at] == FSM_T_USAGE_DAY,
                                      .node = usage_scan_node(s, c->node),
                                      .dims = c->dims,
                                      .sums = c->sums};
            ret->dims.at[USAGE_USER] = usage_scan_user(s, c->dims.at[USAGE_USER]);
            return true;
        }
    }
    return false;
}

/* Compiles the fields of node/telemetry/model to SQL. Does no I/O. */
#ifndef NODE_TELEMETRY_CLICKHOUSE_SQL_OPERAND_H_
#define NODE_TELEMETRY_CLICKHOUSE_SQL_OPERAND_H_

#include "node/telemetry/model/statement.h"

#define SQL_START        "if(at_us > 0, at_us, seen_us)"
#define SQL_TRACE        "if(trace != '', trace, id)"
#define SQL_ERROR        "(status >= 400 OR code NOT IN ('', 'warning'))"
#define SQL_OWN_CALL     "(kind % 64 = 0 AND source = '' AND name IN ('internal', 'race', 'late'))"
#define SQL_COST         "if(cost_pusd > 0, cost_pusd, estimated_pusd)"
#define SQL_GATEWAY_COST "multiIf(kind >= 64, gateway_pusd, kind = 0 AND source = '', cost_pusd, 0)"
#define SQL_LIST_COST    "toUInt64(" SQL_COST " + discount_pusd)"
#define SQL_CHARGED      "toUInt64(" SQL_COST " + markup_pusd)"
#define SQL_N_TRACES     "(NOT " SQL_OWN_CALL ")"
#define SQL_SPANS        "if(kind = 0, 1, n_spans)"
#define SQL_ERRORS       "if(kind = 0, " SQL_ERROR ", n_errors)"

enum sql_view {              /* What a row of the table stands for. */
                SQL_STORED,  /* Itself. */
                SQL_RECORDS, /* In these two, it is a joined row or a request without spans. */
                SQL_TRACES
};
struct sql_scope {
    const struct statement *statement;
    enum sql_view view;
    bool all_teams, as_span;
    struct slice team;
    uint64_t first_us, last_us; /* Rows that arrived at other times are left out. */
};

bool sql_operand_exists(const struct sql_scope *s, const struct operand *o);
/* Writes a number, a text, or for the other types an array of texts. It must exist. */
void sql_operand(const struct sql_scope *s, const struct operand *o, struct buf *out);
void sql_operand_counted(const struct sql_scope *s, const struct operand *o, struct buf *out);

static inline bool sql_operand_is_list(const struct operand *o)
{
    return o->field->type == OPERAND_TEXTS || o->field->type == OPERAND_MIXED;
}

#endif /* NODE_TELEMETRY_CLICKHOUSE_SQL_OPERAND_H_ */

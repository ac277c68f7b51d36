/* Rows grouped by one of their texts, in linear time. Groups and the rows in them keep the order of
 * the input; rows without that text are left out. Pure. */
#ifndef NODE_TELEMETRY_FORMATS_GROUPS_H_
#define NODE_TELEMETRY_FORMATS_GROUPS_H_

#include <stddef.h>

#include "base/arena.h"
#include "base/strmap.h"
#include "node/telemetry/store/row.h"

#define GROUPS_BY(member) offsetof(struct row, member)
#define GROUPS_ANY        ROW_KIND_N_

struct group {
    struct slice key;
    struct row *rows; /* Copies; their texts are borrowed. */
    size_t n;
};

struct groups {
    struct group *v;
    size_t n;
    struct strmap index;
    struct arena arena;
};

/* Groups the rows of @kind, or all with GROUPS_ANY. */
void groups_init(struct groups *g, const struct row *rows, size_t n, size_t by, enum row_kind kind);
void groups_deinit(struct groups *g);
struct group groups_get(const struct groups *g, struct slice key); /* Empty when there is none. */

#endif /* NODE_TELEMETRY_FORMATS_GROUPS_H_ */

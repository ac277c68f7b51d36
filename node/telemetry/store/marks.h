/* What the gateway's protections did to a request. Records, rows, queries and metrics share these
 * marks and their names. */
#ifndef NODE_TELEMETRY_STORE_MARKS_H_
#define NODE_TELEMETRY_STORE_MARKS_H_

#include "base/jsonw.h"

/* The values are part of the disk format. */
enum row_mark {
    MARK_CUT_OFF = 1,  /* The client's response ends at an output limit that the gateway has set. */
    MARK_REPEATED = 2, /* It was sent again after a call had begun to respond, or was raced. */
    MARK_DELAYED = 4,  /* It waited for money, a permit or a retry, for MARK_DELAY_US or more. */
    MARK_MOVED = 8,    /* It ended at another target than its first choice. */
    MARK_REJOINED = 16 /* It is a retry that got the response to its abandoned call. */
};
#define MARK_N_       5
#define MARK_DELAY_US 1000000

/* Returns the name of the mark 1 << @bit. */
static inline const char *mark_name(unsigned bit)
{
    static const char *const names[MARK_N_] = {"cut_off", "repeated", "delayed", "moved",
                                               "rejoined"};

    return names[bit];
}

/* Writes a member that is true for each of @marks. */
static inline void marks_write(struct jsonw *w, uint64_t marks)
{
    for (unsigned bit = 0; bit < MARK_N_; bit++) {
        if ((marks >> bit & 1) != 0) {
            jsonw_kbool(w, mark_name(bit), true);
        }
    }
}

#endif /* NODE_TELEMETRY_STORE_MARKS_H_ */

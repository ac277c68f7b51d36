/* A fault that is rehearsed: for a while a part of the requests to a provider meets it. */
#ifndef BASE_SPEC_DRILL_H_
#define BASE_SPEC_DRILL_H_

#include "base/spec/field.h"

enum spec_fault { /* As the words stand in the table. */
                  SPEC_FAULT_UNREACHABLE,
                  SPEC_FAULT_SLOW,
                  SPEC_FAULT_STATUS
};
struct spec_drill {
    int fault; /* enum spec_fault; from SPEC_FAULT_STATUS on a place in SPEC_FAULT_STATUSES. */
    int64_t percent, until_ms; /* Unix; 0: there is none. */
};
#define SPEC_FAULT_STATUSES 400, 401, 403, 404, 408, 429, 500, 502, 503, 504, 529
#define SPEC_FAULT_WORDS \
    "unreachable slow 400 401 403 404 408 429 500 502 503 504 529" /* The same. */

#ifdef SPEC_TABLES
static const struct field drill_rows[] = {
    {"fault", FIELD_WORD, FIELD_REQUIRED, FIELD_AT(spec_drill, fault), .values = SPEC_FAULT_WORDS,
     .doc = "The fault to inject: a connection failure, a delay of 5 s, or this HTTP status."},
    {"percent", FIELD_COUNT, FIELD_AT(spec_drill, percent), 100, .otherwise = "100",
     .doc = "The percentage of requests to the provider that get the fault."},
    {"until", FIELD_TIME, FIELD_REQUIRED, FIELD_AT(spec_drill, until_ms),
     .doc = "The time at which the drill ends automatically."},
};
static const struct field_table drill_table = {
    .doc = "Temporary fault injection, for testing failover. `quoratectl drill` sets it.",
    FIELD_ROWS(drill_rows)};
#endif

#endif /* BASE_SPEC_DRILL_H_ */

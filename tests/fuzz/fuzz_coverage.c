/* Another node's reply to ASK_COVERAGE. It only adds to the figures, and never overflows them. */
#include <string.h>

#include "base/check.h"
#include "node/gov/coverage_report.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct slice reply = slice_of((const char *)data, size);
    struct coverage_row last = {.sum.requests = 1}, first = {.next = &last, .sum.requests = 1};
    const bool is_valid = coverage_report_add(&first, reply);

    ASSERT(coverage_report_add(&first, reply) == is_valid);
    for (const struct coverage_row *row = &first; row != NULL; row = row->next) {
        ASSERT(row->sum.requests >= 1 && row->sum.matched.last_ms >= 0);
        ASSERT(row->least_age_ms <= row->sum.age_ms);
        ASSERT(row->sum.skipped[COVERAGE_APPLIED].n == 0);
        ASSERT(memchr(row->sum.unpriced, 0, sizeof row->sum.unpriced) != NULL);
    }
    return 0;
}

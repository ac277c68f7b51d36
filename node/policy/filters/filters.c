#include "node/policy/filters/filters.h"

const struct filter *const filters_table[] = {
#define X(name) &name##_filter,
#include "node/policy/filters/filters.def"
#undef X
    NULL,
};

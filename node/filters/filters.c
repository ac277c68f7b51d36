#include "node/filters/filters.h"

const struct filter *const filters_table[] = {
#define X(name) &name##_filter,
#include "node/filters/filters.def"
#undef X
    NULL,
};

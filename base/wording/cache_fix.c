#include "base/wording/cache_fix.h"

#include <string.h>

const char *cache_fix(const char *cause)
{
#define X(id, name, title, fix)     \
    if (strcmp(cause, name) == 0) { \
        return fix;                 \
    }
#include "base/wording/cache_causes.def"
#undef X
    return "";
}

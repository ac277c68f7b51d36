#include "base/plant.h"

#include <stddef.h>
#include <string.h>

static const char *plant_chosen;

/* Several names are separated by commas. */
void plant_set(const char *name)
{
    plant_chosen = name;
}

bool plant_is(const char *name)
{
    const size_t n = plant_chosen != NULL ? strlen(name) : 0;

    for (const char *at = plant_chosen; at != NULL; at = strchr(at, ',')) {
        at += *at == ',';
        if (strncmp(at, name, n) == 0 && (at[n] == 0 || at[n] == ',')) {
            return true;
        }
    }
    return false;
}

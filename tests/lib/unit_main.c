/* Runs the unit test that the argument names. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/lib/entries.h"

int main(int argc, char **argv)
{
    for (const struct unit_entry *e = unit_entries; e->name != NULL && argc == 2; e++) {
        if (strcmp(e->name, argv[1]) == 0) {
            return e->run();
        }
    }
    fprintf(stderr, "usage: %s NAME, which is one of:\n", argv[0]);
    for (const struct unit_entry *e = unit_entries; e->name != NULL; e++) {
        fprintf(stderr, "  %s\n", e->name);
    }
    return EXIT_FAILURE;
}

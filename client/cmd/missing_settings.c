#include "client/cmd/missing_settings.h"

#include <stdlib.h>
#include <string.h>

#include "client/cli.h"
#include "client/terminal.h"

struct missing_setting {
    struct missing_setting *next;
    const char *text; /* "`clamp: true` on budget" */
    const char *name; /* The first resource that lacks it. */
    unsigned long count;
};

void missing_settings_add(struct missing_settings *m, yyjson_val *response, struct arena *a)
{
    yyjson_val *item;
    size_t i, n;

    yyjson_arr_foreach(yyjson_obj_get(response, "recommended"), i, n, item)
    {
        const char *boolean = yyjson_is_true(yyjson_obj_get(item, "value")) ? "true" : "false";
        const char *text =
            arena_printf(a, "`%s: %s` on %s", cli_text(item, "field", "?"),
                         cli_text(item, "value", boolean), cli_text(item, "kind", "?"));
        struct missing_setting **at = &m->first;

        while (*at != NULL && strcmp((*at)->text, text) != 0) {
            at = &(*at)->next;
        }
        if (*at == NULL) {
            *at = arena_zalloc(a, sizeof **at);
            (*at)->text = text;
            (*at)->name = arena_printf(a, "%s", cli_text(item, "first", "?"));
        }
        (*at)->count += strtoul(cli_text(item, "count", "1"), NULL, 10);
    }
}

void missing_settings_print(const struct missing_settings *m)
{
    if (m->first != NULL) {
        terminal_eprintf("quoratectl: note: recommended, but not set: ");
    }
    for (const struct missing_setting *s = m->first; s != NULL; s = s->next) {
        terminal_eprintf("%s %s", s->text, s->name);
        if (s->count > 1) {
            terminal_eprintf(" and %lu more", s->count - 1);
        }
        terminal_eprintf("%s", s->next != NULL ? "; " : "\n");
    }
}

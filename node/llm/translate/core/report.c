/* Tells the client what a translation drops or refuses. */
#include <stdio.h>
#include <string.h>

#include "base/text/split.h"
#include "node/llm/translate/core/conv.h"

#define REPORT_NAME_MAX 128
#define REPORT_CUT      ", ..."

static bool report_has(struct slice list, struct slice field)
{
    struct slice name;

    while (split_next_trimmed(&list, ',', &name)) {
        if (slice_eq(name, field)) {
            return true;
        }
    }
    return false;
}

/* The name goes into a response header, so only safe characters are allowed. */
static bool report_is_name(struct slice field)
{
    if (field.n == 0 || field.n > REPORT_NAME_MAX || field.p[0] == '.') {
        return false;
    }
    for (size_t i = 0; i < field.n; i++) {
        char c = field.p[i];
        if ((c < 'a' || c > 'z') && (c < 'A' || c > 'Z') && (c < '0' || c > '9') &&
            strchr("_-.[]$", c) == NULL) {
            return false;
        }
    }
    return true;
}

void conv_ignore(struct conv *c, const char *field)
{
    struct slice list = slice_str(c->ignored);
    struct slice name = report_is_name(slice_str(field)) ? slice_str(field) : SLICE("other");
    size_t room = sizeof c->ignored - list.n;

    if (slice_ends(list, SLICE(REPORT_CUT)) || report_has(list, name)) {
        return;
    }
    if (2 + name.n + sizeof REPORT_CUT > room) {
        memcpy(c->ignored + list.n, REPORT_CUT, sizeof REPORT_CUT);
        return;
    }
    (void)snprintf(c->ignored + list.n, room, "%s%.*s", list.n > 0 ? ", " : "", SLICE_FMT(name));
}

int conv_refuse_always(struct conv *c, const char *field, const char *why)
{
    if (c->error.text[0] == 0) {
        c->unsupported = true;
        c->param = arena_strdup(c->kept, slice_str(field));
        errmsg_set(&c->error, "`%s` cannot be used with this model: %s.", field, why);
    }
    return Q_EINVAL;
}

int conv_refuse(struct conv *c, const char *field, const char *why)
{
    if (c->lenient) {
        conv_ignore(c, field);
        return 0;
    }
    c->droppable = c->droppable || c->error.text[0] == 0;
    return conv_refuse_always(c, field, why);
}

int conv_refuse_part(struct conv *c, const struct conv_part *p, const char *why)
{
    char name[96];

    (void)snprintf(name, sizeof name, "%s[%u].%s[%u]", c->turns_name, p->turn_at, c->parts_name,
                   p->at);
    return conv_refuse(c, name, why);
}

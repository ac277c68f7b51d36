/* Collects findings, and writes them in the order of their importance. A finding that many objects
 * share takes one line. */
#include <stdarg.h>
#include <stdio.h>

#include "interop/litellm/litellm_i.h"

#define REPORT_NAMES_MAX 20 /* Further objects are only counted, unless they became wider. */

struct report_name {
    struct report_name *next;
    struct slice text;
};
struct report_finding {
    const char *what, *text;
    struct report_name *names, *last;
    size_t n;
};

void litellm_report(struct litellm *l, enum litellm_section section, const char *what,
                    struct slice name, const char *text)
{
    const struct slice id = LITELLM_FORMAT(l, "%s:%s", what, text);
    struct report_finding *f = strmap_get(&l->findings[section], id);
    struct report_name *added = arena_zalloc(&l->arena, sizeof *added);

    added->text = name;
    if (f == NULL) {
        f = arena_alloc(&l->arena, sizeof *f);
        *f = (struct report_finding){what, id.p + strlen(what) + 1, added, added, 1};
        (void)strmap_put(&l->findings[section], id, f);
    } else if (!slice_eq(f->last->text, name)) {
        f->last->next = added;
        f->last = added;
        f->n++;
    }
}

#define REPORT_DEFINE(function, section)                                    \
    void function(struct litellm *l, const char *fmt, ...)                  \
    {                                                                       \
        char text[4096];                                                    \
        va_list args;                                                       \
        va_start(args, fmt);                                                \
        if (vsnprintf(text, sizeof text, fmt, args) >= (int)sizeof text) {  \
            memcpy(text + sizeof text - sizeof "...", "...", sizeof "..."); \
        }                                                                   \
        va_end(args);                                                       \
        litellm_report(l, section, "", SLICE(""), text);                    \
    }
REPORT_DEFINE(litellm_wider, LITELLM_WIDER)
REPORT_DEFINE(litellm_narrower, LITELLM_NARROWER)
REPORT_DEFINE(litellm_note, LITELLM_NOTE)

static void report_write_finding(struct buf *out, const struct report_finding *f, size_t names_max)
{
    const struct report_name *name = f->names;
    const size_t from = out->n;

    buf_printf(out, "  %s%s", f->what, f->n > 1 ? "s" : "");
    for (size_t i = 0; *f->what != 0 && i < f->n && i < names_max; i++, name = name->next) {
        buf_printf(out, "%s %.*s", i > 0 ? "," : "", SLICE_FMT(name->text));
    }
    if (f->n > names_max) {
        buf_printf(out, " and %zu more", f->n - names_max);
    }
    buf_printf(out, "%s%s", *f->what != 0 ? ": " : "", f->text);
    for (size_t i = from; i < out->n; i++) { /* Imported names must not control the terminal. */
        out->p[i] = (unsigned char)out->p[i] < 0x20 || out->p[i] == 0x7f ? '?' : out->p[i];
    }
    buf_add_u8(out, '\n');
}

void litellm_write_report(struct litellm *l)
{
    static const char *const titles[] = {"Wider than in LiteLLM:\n", "Narrower than in LiteLLM:\n",
                                         "Notes:\n"};
    const struct strmap_entry *e;

    l->result->n_wider = l->findings[LITELLM_WIDER].n_live;
    for (int section = 0; section < LITELLM_SECTIONS_N_; section++) {
        if (l->findings[section].n_live > 0) {
            buf_add_str(&l->result->report, titles[section]);
        }
        for (size_t i = 0; (e = strmap_next(&l->findings[section], &i)) != NULL;) {
            report_write_finding(&l->result->report, e->value,
                                 section == LITELLM_WIDER ? SIZE_MAX : REPORT_NAMES_MAX);
        }
    }
}

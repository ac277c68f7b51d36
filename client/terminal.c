#include "client/terminal.h"

#include <stdarg.h>
#include <string.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/text/controls.h"
#include "base/text/csv.h"
#include "base/text/csv_guard.h"
#include "base/text/mask.h"

/* A download to stdout may be split within a character. */
static struct controls terminal_stdout_controls;
static struct {
    bool is_on, has_begun;
    struct csv_guard guard;
} terminal_sheet;

static char **terminal_arguments;

static bool terminal_put(FILE *stream, struct slice text)
{
    return text.n == 0 || fwrite(text.p, 1, text.n, stream) == text.n;
}

static bool terminal_put_escaped(FILE *stream, struct controls *c, struct slice text)
{
    struct buf safe;
    bool is_written;

    buf_init(&safe, SIZE_MAX / 2);
    controls_escape(c, text, &safe);
    is_written = terminal_put(stream, buf_slice(&safe));
    buf_deinit(&safe);
    return is_written;
}

void terminal_hide_arguments(char **argv)
{
    terminal_arguments = argv;
}

/* Some commands exist to print a new secret on stdout. */
static bool terminal_echoes_secret(struct slice text)
{
    for (char **arg = terminal_arguments; arg != NULL && *arg != NULL; arg++) {
        const struct slice whole = slice_str(*arg), plain = mask_find(whole);

        if (mask_has_secret(whole) && slice_search(text, plain.n > 0 ? plain : whole) < text.n) {
            return true;
        }
    }
    return false;
}

__attribute__((format(printf, 3, 0))) static void terminal_format(FILE *stream, struct controls *c,
                                                                  const char *fmt, va_list ap)
{
    va_list again;
    char *text;
    int n;

    va_copy(again, ap);
    n = vsnprintf(NULL, 0, fmt, again);
    va_end(again);
    if (n <= 0) {
        return;
    }
    text = mem_alloc((size_t)n + 1);
    (void)vsnprintf(text, (size_t)n + 1, fmt, ap);
    if (mask_has_secret(slice_str(text)) &&
        (stream == stderr || terminal_echoes_secret(slice_str(text)))) {
        mask_in_place(text);
        n = (int)strlen(text);
    }
    (void)terminal_put_escaped(stream, c, slice_of(text, (size_t)n));
    mem_free(text);
}

void terminal_printf(const char *fmt, ...)
{
    va_list ap;

    va_start(ap, fmt);
    terminal_format(stdout, &terminal_stdout_controls, fmt, ap);
    va_end(ap);
}

void terminal_eprintf(const char *fmt, ...)
{
    va_list ap;

    va_start(ap, fmt);
    terminal_format(stderr, &(struct controls){0}, fmt, ap);
    va_end(ap);
}

static bool terminal_put_data(struct slice data)
{
    return isatty(STDOUT_FILENO) ? terminal_put_escaped(stdout, &terminal_stdout_controls, data)
                                 : terminal_put(stdout, data);
}

void terminal_write_for_spreadsheet(void)
{
    terminal_sheet.is_on = true;
}

bool terminal_write(struct slice data)
{
    struct buf safe;
    bool is_written;

    if (!terminal_sheet.is_on || data.n == 0) {
        return terminal_put_data(data);
    }
    buf_init(&safe, SIZE_MAX / 2);
    if (!terminal_sheet.has_begun && data.p[0] != CSV_BOM[0]) { /* A statement has its own mark. */
        buf_add_str(&safe, CSV_BOM);
    }
    terminal_sheet.has_begun = true;
    csv_guard_add(&terminal_sheet.guard, data, &safe);
    is_written = terminal_put_data(buf_slice(&safe));
    buf_deinit(&safe);
    return is_written;
}

void terminal_control(FILE *stream, const char *sequence)
{
    (void)terminal_put(stream, slice_str(sequence));
}

bool terminal_confirm(void)
{
    char line[16];

    if (!isatty(STDIN_FILENO) || !isatty(STDOUT_FILENO)) {
        return true;
    }
    (void)fflush(stdout);
    terminal_eprintf("This cannot be undone. Continue? [y/N] ");
    return fgets(line, sizeof line, stdin) != NULL && (line[0] == 'y' || line[0] == 'Y');
}

#include "client/connect/files.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/check.h"
#include "client/cli.h"
#include "client/terminal.h"

#define FILES_LINKS_MAX 40

void files_open(struct files_plan *p, const char *name, enum settings_format format)
{
    ASSERT(p->n < FILES_MAX);
    p->files[p->n++] = (struct files_file){.name = name, .format = format};
}

void files_add(struct files_plan *p, struct setting s)
{
    struct files_file *f = &p->files[p->n - 1];

    ASSERT(f->n < FILES_SETTINGS_MAX);
    f->settings[f->n++] = s;
}

static const char *files_path(const struct files_plan *p, const struct files_file *f)
{
    return arena_printf(p->arena, "%s/%s", p->directory, f->name);
}

static int files_fail(const char *path)
{
    return cli_fail(CLI_REFUSED, "%s: %s", path, strerror(errno));
}

/* A missing file is an empty one. The bytes are taken as they are, so that the copy is exact. */
static int files_load(const char *path, struct buf *text)
{
    FILE *f = fopen(path, "re");
    char part[4096];
    size_t n;
    int rc;

    if (f == NULL) {
        return errno == ENOENT ? CLI_OK : files_fail(path);
    }
    while (!text->full && !feof(f) && !ferror(f) && (n = fread(part, 1, sizeof part, f)) > 0) {
        buf_add(text, part, n);
    }
    rc = ferror(f) ? files_fail(path)
         : text->full
             ? cli_fail(CLI_REFUSED, "%s is larger than %u MiB", path, SETTINGS_BYTES_MAX >> 20)
             : CLI_OK;
    (void)fclose(f);
    return rc;
}

static int files_edit(const char *path, const struct files_file *f, struct buf *text)
{
    struct errmsg err = {{0}};

    for (size_t i = 0; i < f->n; i++) {
        if (settings_set(f->format, text, &f->settings[i], &err) != 0) {
            return cli_fail(CLI_REFUSED,
                            "%s was not changed: %s. Correct it, or run the command without "
                            "--write and add the settings by hand",
                            path, err.text);
        }
    }
    return CLI_OK;
}

/* The file holds a key, so only its owner may read it, which is how mkstemp() creates it. */
int files_store(struct arena *a, const char *path, struct slice text)
{
    char *temporary = arena_printf(a, "%s.XXXXXX", path);
    const int fd = mkstemp(temporary);
    int rc = CLI_OK;

    if (fd < 0) {
        return files_fail(path);
    }
    errno = ENOSPC; /* A short write sets none. */
    if (write(fd, text.p, text.n) != (ssize_t)text.n || fsync(fd) != 0 ||
        rename(temporary, path) != 0) {
        rc = files_fail(path);
        (void)unlink(temporary);
    }
    (void)close(fd);
    return rc;
}

int files_make_directory(struct arena *a, const char *directory)
{
    char *path = arena_printf(a, "%s/", directory);

    for (char *end = strchr(path + 1, '/'); end != NULL; end = strchr(end + 1, '/')) {
        *end = 0;
        if (mkdir(path, 0700) != 0 && errno != EEXIST) {
            return files_fail(path);
        }
        *end = '/';
    }
    return CLI_OK;
}

/* Follows symbolic links, as dotfile managers make them, also to a file that does not exist yet.
 * A loop of links has already failed when the file was read. */
static const char *files_target(struct arena *a, const char *path)
{
    char link[PATH_MAX];
    ssize_t n;

    for (int i = 0; i < FILES_LINKS_MAX && (n = readlink(path, link, sizeof link)) > 0; i++) {
        const char *slash = link[0] != '/' ? strrchr(path, '/') : NULL;
        path = arena_printf(a, "%.*s%.*s", slash != NULL ? (int)(slash + 1 - path) : 0, path,
                            (int)n, link);
    }
    return path;
}

/* Renaming would replace even a file that its owner or a management tool has protected. */
static int files_check_writable(const char *path)
{
    struct stat st;

    return stat(path, &st) != 0 || ((st.st_mode & S_IWUSR) != 0 && access(path, W_OK) == 0)
               ? CLI_OK
               : cli_fail(CLI_REFUSED,
                          "%s was not changed: it is read-only. Make it writable, or run the "
                          "command without --write and add the settings by hand",
                          path);
}

static int files_replace(struct arena *a, const char *path, struct slice before, struct slice after)
{
    const char *copy = arena_printf(a, "%s.before-quorate", path);
    const bool needs_copy = before.n > 0 && access(copy, F_OK) != 0;
    int rc;

    if (slice_eq(before, after)) {
        terminal_printf("%s: unchanged\n", path);
        return CLI_OK;
    }
    rc = needs_copy ? files_store(a, copy, before) : CLI_OK;
    rc = rc ? rc : files_store(a, files_target(a, path), after);
    if (rc == CLI_OK) {
        terminal_printf("%s: %s%s\n", path,
                        needs_copy     ? "updated; the previous version is in "
                        : before.n > 0 ? "updated"
                                       : "created",
                        needs_copy ? copy : "");
    }
    return rc;
}

static int files_each(const struct files_plan *p, bool writes)
{
    int rc = writes ? files_make_directory(p->arena, p->directory) : CLI_OK;

    for (size_t i = 0; i < p->n && rc == CLI_OK; i++) {
        const char *path = files_path(p, &p->files[i]);
        struct slice before;
        struct buf text;
        buf_init(&text, SETTINGS_BYTES_MAX);
        rc = files_check_writable(path);
        rc = rc ? rc : files_load(path, &text);
        before = text.n > 0 ? arena_slice(p->arena, buf_slice(&text)) : SLICE("");
        rc = rc ? rc : files_edit(path, &p->files[i], &text);
        if (rc == CLI_OK && writes) {
            rc = files_replace(p->arena, path, before, buf_slice(&text));
        }
        buf_deinit(&text);
    }
    return rc;
}

int files_read(const struct files_plan *p, struct buf *text)
{
    int rc = CLI_OK;

    for (size_t i = 0; i < p->n && rc == CLI_OK; i++) {
        rc = files_load(files_path(p, &p->files[i]), text);
        buf_add_u8(text, '\n');
    }
    return rc;
}

int files_check(const struct files_plan *p)
{
    return files_each(p, false);
}

int files_merge(const struct files_plan *p)
{
    return files_each(p, true);
}

/* The paths go to stderr, so that the settings of an agent with one file can be redirected. */
int files_print(const struct files_plan *p)
{
    int rc = CLI_OK;

    for (size_t i = 0; i < p->n && rc == CLI_OK; i++) {
        const char *path = files_path(p, &p->files[i]);
        struct buf text;
        buf_init(&text, SETTINGS_BYTES_MAX);
        rc = files_edit(path, &p->files[i], &text);
        terminal_eprintf("Add this to %s, or pass --write:\n", path);
        (void)terminal_write(slice_of(text.p, text.n));
        (void)fflush(stdout);
        buf_deinit(&text);
    }
    return rc;
}

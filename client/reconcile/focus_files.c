#include "client/reconcile/focus_files.h"

#include <zlib.h>

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/text/split.h"
#include "client/cli.h"

#define FOCUS_FILES_PIECE_BYTES (64u << 10)

/* zlib passes a file through if it is not compressed. */
static int focus_files_feed(struct focus_bill *f, gzFile in, struct errmsg *err)
{
    char piece[FOCUS_FILES_PIECE_BYTES];
    int rv = 0, n, code;

    while (rv == 0 && (n = gzread(in, piece, sizeof piece)) > 0) {
        rv = focus_bill_feed(f, slice_of(piece, (size_t)n), err);
    }
    (void)gzerror(in, &code);
    if (code != Z_OK) {
        errmsg_set(err, "%s",
                   code == Z_ERRNO ? strerror(errno) : "the gzip data is damaged or incomplete");
        return Q_EIO;
    }
    return rv != 0 ? rv : focus_bill_end_file(f, err);
}

static int focus_files_file(struct focus_bill *f, const char *path)
{
    const int fd = strcmp(path, "-") == 0 ? dup(STDIN_FILENO) : open(path, O_RDONLY | O_CLOEXEC);
    gzFile in = fd >= 0 ? gzdopen(fd, "rb") : NULL;
    struct errmsg err = {{0}};
    int rv;

    if (in == NULL) {
        return cli_fail(CLI_REFUSED, "%s: %s", path, strerror(errno));
    }
    (void)gzbuffer(in, FOCUS_FILES_PIECE_BYTES);
    focus_bill_begin_file(f, path);
    rv = focus_files_feed(f, in, &err);
    (void)gzclose(in);
    return rv != 0 ? cli_fail(CLI_REFUSED, "%s: %s", path, err.text) : CLI_OK;
}

/* Manifests and hidden files are no parts. Any other file is read, or refused with the reason. */
static int focus_files_is_part(const struct dirent *entry)
{
    return entry->d_name[0] != '.' && entry->d_name[0] != '_' &&
           !slice_ends(slice_str(entry->d_name), SLICE(".json"));
}

static bool focus_files_is_directory(const char *path)
{
    struct stat st;

    return stat(path, &st) == 0 && S_ISDIR(st.st_mode);
}

/* Subdirectories are not entered, because each usually holds another copy of the month. */
static int focus_files_directory(struct focus_bill *f, const char *directory, struct arena *arena)
{
    struct dirent **entries;
    const int n = scandir(directory, &entries, focus_files_is_part, alphasort);
    int rc = n == 0 ? cli_fail(CLI_REFUSED, "%s has no CSV files", directory) : CLI_OK;

    if (n < 0) {
        return cli_fail(CLI_REFUSED, "%s: %s", directory, strerror(errno));
    }
    for (int i = 0; i < n; i++) {
        const char *path = arena_printf(arena, "%s/%s", directory, entries[i]->d_name);

        if (rc == CLI_OK && focus_files_is_directory(path)) {
            rc = cli_fail(
                CLI_REFUSED,
                "%s is a directory; pass the one that holds the parts of the latest export", path);
        }
        rc = rc != CLI_OK ? rc : focus_files_file(f, path);
        free(entries[i]);
    }
    free((void *)entries);
    return rc;
}

int focus_files_read(const char *paths, const struct focus_bill_options *options,
                     struct billed *bill)
{
    const char separator = access(paths, F_OK) == 0 ? '\0' : ',';
    struct focus_bill *f = focus_bill_new(bill, options);
    struct slice rest = slice_str(paths);
    struct errmsg err = {{0}};
    int rc = CLI_OK;

    while (rc == CLI_OK && rest.n > 0) {
        const char *path = arena_strdup(&bill->arena, split_next(&rest, separator));

        rc = focus_files_is_directory(path) ? focus_files_directory(f, path, &bill->arena)
                                            : focus_files_file(f, path);
    }
    if (rc == CLI_OK && focus_bill_finish(f, &err) != 0) {
        rc = cli_fail(CLI_REFUSED, "%s: %s", paths, err.text);
    }
    focus_bill_free(f);
    return rc;
}

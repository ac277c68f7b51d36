/* master-key add, rotate and status. */
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/check.h"
#include "base/keys/master_keys.h"
#include "base/mem.h"
#include "client/cmd/cmd.h"
#include "client/output.h"
#include "client/terminal.h"

/* Without this, a power failure could bring back the old file after the new key has encrypted
 * data. Not every file system supports it. @path is modified. */
static void master_key_sync_directory(char *path)
{
    const int fd = open(dirname(path), O_RDONLY | O_DIRECTORY | O_CLOEXEC);

    if (fd >= 0) {
        (void)fsync(fd);
        (void)close(fd);
    }
}

/* Replaces @file atomically. Its owner and mode are kept, because a node must still read it. */
static bool master_key_replace_file(const char *file, struct slice text)
{
    char path[PATH_MAX], temporary[PATH_MAX + sizeof ".XXXXXX"];
    struct stat old;
    bool ok;
    int fd, cause;

    if (realpath(file, path) == NULL || stat(path, &old) != 0) {
        return false;
    }
    (void)snprintf(temporary, sizeof temporary, "%s.XXXXXX", path);
    fd = mkstemp(temporary);
    if (fd < 0) {
        return false;
    }
    errno = ENOSPC; /* A short write sets none. */
    ok = write(fd, text.p, text.n) == (ssize_t)text.n && fchown(fd, old.st_uid, old.st_gid) == 0 &&
         fchmod(fd, old.st_mode & 0777) == 0 && fsync(fd) == 0 && rename(temporary, path) == 0;
    cause = errno;
    if (ok) {
        master_key_sync_directory(path);
    } else {
        (void)unlink(temporary);
    }
    (void)close(fd);
    errno = cause;
    return ok;
}

static int master_key_append(struct cli *cli, const char *file, struct master_keys *keys)
{
    struct buf *text = owned_buf(cli, CLI_FILE_BYTES_MAX);
    int rc = CLI_OK;

    if (keys->n == MASTER_KEYS_MAX) {
        return cli_fail(CLI_REFUSED, "%s already has the maximum of %d keys", file,
                        MASTER_KEYS_MAX);
    }
    crypto_random(keys->v[keys->n++], MASTER_KEY_BYTES);
    master_keys_write(keys, text);
    if (master_key_replace_file(file, buf_slice(text))) {
        terminal_printf("added key %zu to %s; copy the file to every node, then run 'quoratectl "
                        "master-key rotate'\n",
                        keys->n, file);
    } else {
        rc = cli_fail(CLI_REFUSED, "%s was not changed: %s", file, strerror(errno));
    }
    return rc;
}

int cmd_master_key_add(struct cli *cli)
{
    const char *file = cli->args.words[0];
    struct errmsg err = {{0}};
    struct master_keys keys;
    const int rc = master_keys_read(file, NULL, &keys, &err) == 0
                       ? master_key_append(cli, file, &keys)
                       : cli_fail(CLI_REFUSED, "%s", err.text);

    mem_wipe(&keys, sizeof keys);
    return rc;
}

/* Prints the response of a call that has returned @rc. */
static int master_key_show(struct cli *cli, int rc, yyjson_val *root)
{
    static const struct table_column columns[] = {{"name", "NODE", false},
                                                  {"reachable", "REACHABLE", false},
                                                  {"has_newest", "HAS NEWEST KEY", false},
                                                  {"keys", "KEYS", false},
                                                  {"can_unwrap", "CAN UNWRAP", false},
                                                  {"kms_error", "KMS ERROR", false}};
    yyjson_val *active = yyjson_obj_get(root, "active"), *newest = yyjson_obj_get(root, "newest");

    if (rc == CLI_OK && cli->args.output != OUTPUT_TABLE) {
        output_print(cli->args.output, root);
    } else if (rc == CLI_OK) {
        terminal_printf("active key: %s (%s)\nnewest key: %s (%s)\nstale credentials: %s\n\n",
                        cli_text(active, "number", "-"), cli_text(active, "id", "-"),
                        cli_text(newest, "number", "-"), cli_text(newest, "id", "-"),
                        cli_text(root, "stale_credentials", "-"));
        cli_show(cli, yyjson_obj_get(root, "nodes"), columns, ARRAY_LEN(columns));
    }
    return rc;
}

int cmd_master_key_rotate(struct cli *cli)
{
    const char *path = cli_opt(cli, OPT_FORCE) != NULL ? "/admin/v1/master-key/rotate?force=true"
                                                       : "/admin/v1/master-key/rotate";
    yyjson_val *doc = NULL;
    int rc = cli_post(cli, path, "{}", &doc);

    return master_key_show(cli, rc, doc);
}

int cmd_master_key_status(struct cli *cli)
{
    yyjson_val *doc = NULL;
    const int rc = cli_get(cli, "/admin/v1/master-key?check=true", &doc);

    return master_key_show(cli, rc, doc);
}

#include "node/daemon/dev_files.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/crypto.h"
#include "base/mem.h"
#include "base/net/certs.h"
#include "node/daemon/dev.h"

#define DEV_ENV_BYTES_MAX 16384
#define DEV_TOKEN_BYTES   24
#define DEV_KEY_MEMBER    "export QUORATE_KEY=\""

static int dev_files_fail(const char *file, struct errmsg *err)
{
    int code = errno;

    errmsg_set(err, "%s: %s", file, strerror(code));
    return err_from_errno(code);
}

static bool dev_files_has(const char *dir, const char *name)
{
    char path[DEV_PATH_BYTES + 32];

    (void)snprintf(path, sizeof path, "%s/%s", dir, name);
    return access(path, F_OK) == 0;
}

/* Whole or not at all. */
static int dev_files_write(const char *dir, const char *name, struct slice text, struct errmsg *err)
{
    char path[DEV_PATH_BYTES + 32], fresh[DEV_PATH_BYTES + 40];
    FILE *f;
    int fd;
    bool ok;

    (void)snprintf(path, sizeof path, "%s/%s", dir, name);
    (void)snprintf(fresh, sizeof fresh, "%s.new", path);
    fd = open(fresh, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    f = fd >= 0 ? fdopen(fd, "w") : NULL;
    if (f == NULL) {
        return dev_files_fail(fresh, err);
    }
    ok = fwrite(text.p, 1, text.n, f) == text.n;
    ok = fclose(f) == 0 && ok;
    return ok && rename(fresh, path) == 0 ? 0 : dev_files_fail(path, err);
}

/* --- the folder --- */

static int dev_files_mkdir(char *path, struct errmsg *err)
{
    for (char *p = path + 1;; p++) {
        char was = *p;
        if (was != '/' && was != 0) {
            continue;
        }
        *p = 0;
        if (mkdir(path, 0700) != 0 && errno != EEXIST) {
            return dev_files_fail(path, err);
        }
        *p = was;
        if (was == 0) {
            return 0;
        }
    }
}

static int dev_files_folder(const char *dir, char ret[DEV_PATH_BYTES], struct errmsg *err)
{
    const char *state = getenv("XDG_STATE_HOME"), *home = getenv("HOME");
    char path[DEV_PATH_BYTES], *whole;
    int n, rv;

    if (dir != NULL) {
        n = snprintf(path, sizeof path, "%s", dir);
    } else if (state != NULL && state[0] == '/') {
        n = snprintf(path, sizeof path, "%s/quorate/dev", state);
    } else if (home != NULL && home[0] == '/') {
        n = snprintf(path, sizeof path, "%s/.local/state/quorate/dev", home);
    } else {
        errmsg_set(err, "HOME is not set, so there is no default state directory; pass --dir");
        return Q_EINVAL;
    }
    if (n <= 0 || (size_t)n >= sizeof path) {
        errmsg_set(err, "--dir: expected a directory name");
        return Q_EINVAL;
    }
    rv = dev_files_mkdir(path, err);
    if (rv != 0) {
        return rv;
    }
    whole = realpath(path, NULL);
    if (whole == NULL || strlen(whole) >= DEV_PATH_BYTES) {
        free(whole);
        return dev_files_fail(path, err);
    }
    (void)snprintf(ret, DEV_PATH_BYTES, "%s", whole);
    free(whole);
    return 0;
}

/* --- what is in it --- */

static int dev_files_certify(const char *dir, struct errmsg *err)
{
    struct certs c;
    int rv = certs_make(DEV_NAME, &c, err);

    if (rv != 0) {
        return rv;
    }
    rv = dev_files_write(dir, "ca.pem", buf_slice(&c.ca), err);
    rv = rv != 0 ? rv : dev_files_write(dir, "ca.key", buf_slice(&c.ca_key), err);
    rv = rv != 0 ? rv : dev_files_write(dir, "peer.key", buf_slice(&c.key), err);
    rv = rv != 0 ? rv : dev_files_write(dir, "peer.pem", buf_slice(&c.cert), err);
    certs_deinit(&c);
    return rv;
}

static int dev_files_master(const char *dir, struct errmsg *err)
{
    char key[MASTER_KEY_BYTES];
    int rv;

    crypto_random(key, sizeof key);
    rv = dev_files_write(dir, "master.key", slice_of(key, sizeof key), err);
    mem_wipe(key, sizeof key);
    return rv;
}

static int dev_files_token(const char *dir, struct errmsg *err)
{
    char token[DEV_TOKEN_BYTES + 2];
    int rv;

    base62_random(token, DEV_TOKEN_BYTES);
    token[DEV_TOKEN_BYTES] = '\n';
    rv = dev_files_write(dir, "admin.token", slice_of(token, DEV_TOKEN_BYTES + 1), err);
    mem_wipe(token, sizeof token);
    return rv;
}

static int dev_files_settings(const char *dir, unsigned port, struct errmsg *err)
{
    char text[1024];
    int n = snprintf(text, sizeof text,
                     "# Created by quorated --dev. Your changes to this file are kept.\n"
                     "name: " DEV_NAME "\n"
                     "region: local\n"
                     "data_dir: data\n"
                     "listen: {gateway: \"127.0.0.1:%u\", admin: \"127.0.0.1:%u\", "
                     "peer: \"127.0.0.1:%u\"}\n"
                     "peer_tls: {ca: ca.pem, cert: peer.pem, key: peer.key}\n"
                     "cluster: {bootstrap: true}\n"
                     "admin_token_file: admin.token\n"
                     "master_key_file: master.key\n"
                     "limits: {lame_duck: 0s, drain: 2s}\n"
                     "log: {level: warn}\n",
                     port, port + 1, port + 2);

    return dev_files_write(dir, "quorated.yaml", slice_of(text, (size_t)n), err);
}

int dev_files_make(const char *dir, unsigned port, char ret_dir[DEV_PATH_BYTES], struct errmsg *err)
{
    int rv = dev_files_folder(dir, ret_dir, err);

    if (rv == 0 && !dev_files_has(ret_dir, "peer.pem")) {
        rv = dev_files_certify(ret_dir, err);
    }
    if (rv == 0 && !dev_files_has(ret_dir, "master.key")) {
        rv = dev_files_master(ret_dir, err);
    }
    if (rv == 0 && !dev_files_has(ret_dir, "admin.token")) {
        rv = dev_files_token(ret_dir, err);
    }
    if (rv == 0 && !dev_files_has(ret_dir, "env")) {
        rv = dev_files_settings(ret_dir, port != 0 ? port : DEV_PORT, err);
    }
    return rv;
}

/* --- env --- */

/* Within double quotes. */
static void dev_files_quote(struct buf *out, const char *text)
{
    for (; *text != 0; text++) {
        if (strchr("\\\"$`", *text) != NULL) {
            buf_add_u8(out, '\\');
        }
        buf_add_u8(out, (uint8_t)*text);
    }
}

int dev_files_write_env(const char *dir, const char *gateway, const char *admin, const char *key,
                        struct errmsg *err)
{
    struct buf text;
    int rv;

    buf_init(&text, DEV_ENV_BYTES_MAX);
    buf_printf(&text, "export QUORATE_GATEWAYS=\"%s\"\nexport QUORATE_ENDPOINT=\"%s\"\n", gateway,
               admin);
    buf_add_str(&text, "export QUORATE_TOKEN_FILE=\"");
    dev_files_quote(&text, dir);
    buf_printf(&text, "/admin.token\"\nexport QUORATE_CACERT=\"\"\n" DEV_KEY_MEMBER "%s\"\n", key);
    rv = dev_files_write(dir, "env", buf_slice(&text), err);
    if (text.p != NULL) {
        mem_wipe(text.p, text.n);
    }
    buf_deinit(&text);
    return rv;
}

void dev_files_key(const char *dir, char ret[DEV_KEY_BYTES])
{
    char path[DEV_PATH_BYTES + 32], line[DEV_PATH_BYTES * 2 + 64];
    const size_t skip = sizeof DEV_KEY_MEMBER - 1;
    FILE *f;

    ret[0] = 0;
    (void)snprintf(path, sizeof path, "%s/env", dir);
    f = fopen(path, "re");
    while (f != NULL && fgets(line, sizeof line, f) != NULL) {
        if (strncmp(line, DEV_KEY_MEMBER, skip) == 0) {
            (void)slice_copy_str(slice_of(line + skip, strcspn(line + skip, "\"\n")), ret,
                                 DEV_KEY_BYTES);
        }
    }
    if (f != NULL) {
        (void)fclose(f);
    }
    mem_wipe(line, sizeof line);
}

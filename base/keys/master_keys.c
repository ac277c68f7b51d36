#include "base/keys/master_keys.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "base/text/textfile.h"
#include "base/threads/fileread.h"

void master_keys_fingerprint(const uint8_t *key, char out[MASTER_KEYS_FINGERPRINT_BYTES])
{
    char hex[2 * MASTER_KEY_BYTES + 1];
    uint8_t hash[SHA256_BYTES];

    hex_encode(key, MASTER_KEY_BYTES, hex);
    crypto_sha256(slice_str(hex), hash);
    hex_encode(hash, MASTER_KEYS_FINGERPRINT_BYTES / 2, out);
    mem_wipe(hex, sizeof hex);
}

static int master_keys_decode(struct master_keys *keys, struct slice line,
                              master_keys_unwrap_cb unwrap, struct errmsg *err)
{
    struct master_keys_wrapped w = {.index = keys->n, .line = line};
    char fingerprint[MASTER_KEYS_FINGERPRINT_BYTES];
    int rv;

    if (hex_decode(line, keys->v[keys->n], MASTER_KEY_BYTES) == 0) {
        return 0;
    }
    w.kms_key = scan_word(&line);
    w.ciphertext = scan_word(&line);
    if (w.ciphertext.n == 0 || line.n != sizeof fingerprint - 1) {
        errmsg_set(err, "expected a master key of 32 bytes, or 64 hexadecimal digits per line, or "
                        "the output of quorated --wrap-keys");
        return Q_EINVAL;
    }
    if (unwrap == NULL) {
        errmsg_set(err, "the keys are wrapped. To add one, append the output of `openssl rand -hex "
                        "32 | quorated --wrap-keys KMS_KEY`");
        return Q_EINVAL;
    }
    rv = unwrap(&w, keys->v[keys->n], err);
    if (rv != 0) {
        return rv;
    }
    master_keys_fingerprint(keys->v[keys->n], fingerprint);
    if (!slice_eq(line, slice_str(fingerprint))) {
        errmsg_set(err, "the unwrapped key does not match its fingerprint");
        return Q_EINVAL;
    }
    keys->n_wrapped++;
    return 0;
}

static int master_keys_add_line(struct master_keys *keys, struct slice line,
                                master_keys_unwrap_cb unwrap, struct errmsg *err)
{
    int rv;

    if (keys->n == MASTER_KEYS_MAX) {
        errmsg_set(err, "expected at most %d master keys", MASTER_KEYS_MAX);
        return Q_EINVAL;
    }
    rv = master_keys_decode(keys, line, unwrap, err);
    if (rv != 0) {
        return rv;
    }
    for (size_t i = 0; i < keys->n; i++) {
        if (crypto_equal(keys->v[i], keys->v[keys->n], MASTER_KEY_BYTES)) {
            errmsg_set(err, "master key %zu is the same as key %zu", keys->n + 1, i + 1);
            return Q_EINVAL;
        }
    }
    keys->n++;
    return 0;
}

static size_t master_keys_line_number(const struct buf *file, struct slice line)
{
    size_t number = 1;

    for (const char *p = file->p; p < line.p; p++) {
        number += *p == '\n';
    }
    return number;
}

int master_keys_parse(struct buf *file, master_keys_unwrap_cb unwrap, struct master_keys *ret,
                      struct errmsg *err)
{
    struct slice rest, line;
    int rv;

    ret->n = ret->n_wrapped = 0;
    if (file->full) {
        errmsg_set(err, "expected a master key file of at most 256 KiB");
        return Q_ETOOBIG;
    }
    if (file->n == MASTER_KEY_BYTES) { /* Such bytes are not text, whatever they begin with. */
        memcpy(ret->v[ret->n++], file->p, MASTER_KEY_BYTES);
        return 0;
    }
    textfile_mend(file);
    rest = slice_trim(buf_slice(file));
    do {
        const size_t end = slice_find(rest, '\n');
        line = slice_trim(slice_of(rest.p, end));
        rv = master_keys_add_line(ret, line, unwrap, err);
        rest = end < rest.n ? slice_trim(slice_of(rest.p + end, rest.n - end)) : SLICE("");
    } while (rv == 0 && rest.n > 0);
    if (rv != 0 && (ret->n > 0 || rest.n > 0)) {
        errmsg_wrap(err, "line %zu", master_keys_line_number(file, line));
    }
    return rv;
}

int master_keys_read(const char *file, master_keys_unwrap_cb unwrap, struct master_keys *ret,
                     struct errmsg *err)
{
    struct buf text;
    int rv;

    buf_init(&text, MASTER_KEYS_FILE_BYTES);
    (void)buf_reserve(&text, MASTER_KEYS_FILE_BYTES); /* Growing would leave copies behind. */
    rv = fileread_get(FILEREAD_SECRET, file, &text);
    if (rv != 0) {
        errmsg_set(err, "%s: %s", file, strerror(errno));
        buf_deinit(&text);
        return rv;
    }
    rv = master_keys_parse(&text, unwrap, ret, err);
    if (rv != 0) {
        errmsg_wrap(err, "%s", file);
    }
    mem_wipe(text.p, text.n);
    buf_deinit(&text);
    return rv;
}

void master_keys_write(const struct master_keys *keys, struct buf *out)
{
    char hex[2 * MASTER_KEY_BYTES + 1];

    for (size_t i = 0; i < keys->n; i++) {
        hex_encode(keys->v[i], MASTER_KEY_BYTES, hex);
        buf_printf(out, "%s\n", hex);
    }
    mem_wipe(hex, sizeof hex);
}

/* Credentials that a resource names and each node reads: {env: X}, {file: X}, {vault: X}. */
#include <stdio.h>
#include <stdlib.h>

#include "base/mem.h"
#include "base/text/textfile.h"
#include "node/gov/view/view_builder.h"
#include "raft/command/spec.h"

#define VIEW_SECRET_PREFIX "QUORATE_SECRET_"

const char view_secret_odd[] =
    "its api_key is not set on this node, or has characters that are invalid in an HTTP header";

static const char *view_secret_env(const struct view_secrets *where, struct slice name,
                                   struct buf *out)
{
    const char *prefix = where->env_prefix;
    bool allowed = prefix != NULL ? slice_starts(name, slice_str(prefix))
                                  : slice_ends(name, SLICE("_API_KEY")) ||
                                        slice_starts(name, SLICE(VIEW_SECRET_PREFIX));
    char text[256];
    const char *value;

    if (!allowed || !slice_copy_str(name, text, sizeof text)) {
        return prefix != NULL ? "its api_key.env is outside what this node allows "
                                "(secrets.env_prefix)"
                              : "its api_key.env is outside what this node allows: names that "
                                "end in _API_KEY or begin with QUORATE_SECRET_, or others by "
                                "secrets.env_prefix";
    }
    value = getenv(text);
    if (value != NULL) {
        buf_add_slice(out, slice_trim(slice_str(value)));
    }
    return NULL;
}

static const char *view_secret_file(const struct view_secrets *where, struct slice name,
                                    struct buf *out)
{
    char path[1024];
    char text[VIEW_SECRET_BYTES_MAX];
    struct slice secret;

    if (where->dir == NULL || slice_find(name, '/') < name.n || slice_starts(name, SLICE("."))) {
        return "its api_key.file is outside what this node allows (secrets.dir)";
    }
    (void)snprintf(path, sizeof path, "%s/%.*s", where->dir, SLICE_FMT(name));
    if (where->hooks.on_file != NULL) {
        where->hooks.on_file(where->hooks.arg, path);
    }
    if (textfile_read(path, text, sizeof text, &secret) != 0) {
        return "its api_key.file cannot be read on this node";
    }
    buf_add_slice(out, secret);
    mem_wipe(text, sizeof text);
    return NULL;
}

static const char *view_secret_vault(const struct view_secrets *where, struct slice reference,
                                     struct buf *out)
{
    return where->hooks.vault != NULL
               ? where->hooks.vault(where->hooks.arg, reference, out)
               : "its api_key.vault cannot be read, because this node has no secrets.vault";
}

/* An object, and a file of access keys, is never sent itself: it may have lines. */
bool view_secret_fits(struct slice s)
{
    if (s.n > 0 && (s.p[0] == '{' || s.p[0] == '[')) {
        return true;
    }
    for (size_t i = 0; i < s.n; i++) {
        if ((unsigned char)s.p[i] < 0x20 || s.p[i] == 0x7f) {
            return false;
        }
    }
    return s.n > 0;
}

const char *view_secret_read(const struct view_secrets *where, const struct spec_secret *s,
                             struct buf *out)
{
    const char *why = s->from == SPEC_SECRET_ENV     ? view_secret_env(where, s->text, out)
                      : s->from == SPEC_SECRET_VAULT ? view_secret_vault(where, s->text, out)
                                                     : view_secret_file(where, s->text, out);

    return why != NULL                                      ? why
           : out->full || !view_secret_fits(buf_slice(out)) ? view_secret_odd
                                                            : NULL;
}

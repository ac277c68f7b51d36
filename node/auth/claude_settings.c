#include "node/auth/claude_settings.h"

#include <stdlib.h>

#include "base/crypto.h"
#include "base/jsonw.h"
#include "base/mem.h"
#include "base/text/textfile.h"

#define SETTINGS_FILE_BYTES (256u << 10)
#define SETTINGS_BYTES      (8 * SETTINGS_FILE_BYTES)

struct settings_member {
    struct slice key;
    yyjson_val *value;
};

static int settings_by_key(const void *a, const void *b)
{
    return slice_cmp(((const struct settings_member *)a)->key,
                     ((const struct settings_member *)b)->key);
}

static void settings_write(yyjson_val *v, struct jsonw *w);

static void settings_write_object(yyjson_val *object, struct jsonw *w)
{
    struct settings_member *members = mem_zalloc((yyjson_obj_size(object) + 1) * sizeof *members);
    yyjson_val *key, *value;
    size_t i, n;

    yyjson_obj_foreach(object, i, n, key, value)
    {
        members[i] = (struct settings_member){json_slice(key), value};
    }
    qsort(members, n, sizeof *members, settings_by_key);
    jsonw_obj(w);
    for (i = 0; i < n; i++) {
        jsonw_key_slice(w, members[i].key);
        settings_write(members[i].value, w);
    }
    jsonw_obj_end(w);
    mem_free(members);
}

/* The checksum covers this form: sorted keys and no spaces. The parser has limited the depth,
 * but to more than one writer can hold, so each value gets its own. */
static void settings_write(yyjson_val *v, struct jsonw *parent)
{
    struct jsonw own, *w = &own;
    yyjson_val *item;
    size_t i, n;

    jsonw_raw(parent, SLICE("")); /* This writes the comma. */
    jsonw_init(w, parent->out);
    if (yyjson_is_obj(v)) {
        settings_write_object(v, w);
    } else if (yyjson_is_arr(v)) {
        jsonw_arr(w);
        yyjson_arr_foreach(v, i, n, item)
        {
            settings_write(item, w);
        }
        jsonw_arr_end(w);
    } else if (yyjson_is_str(v)) {
        jsonw_slice(w, json_slice(v));
    } else {
        jsonw_val(w, v);
    }
}

static void settings_write_response(yyjson_val *root, struct buf *out)
{
    char hex[2 * SHA256_BYTES + 1];
    uint8_t hash[SHA256_BYTES];
    char text[sizeof "sha256:" + sizeof hex];
    struct buf settings;
    struct jsonw w;

    buf_init(&settings, SETTINGS_BYTES);
    jsonw_init(&w, &settings);
    settings_write(root, &w);
    crypto_sha256(buf_slice(&settings), hash);
    hex_encode(hash, sizeof hash, hex);
    jsonw_init_obj(&w, out);
    (void)snprintf(text, sizeof text, "%.8s-%.4s-8%.3s-8%.3s-%.12s", hex, hex + 8, hex + 13,
                   hex + 17, hex + 20);
    jsonw_kstr(&w, "uuid", text);
    (void)snprintf(text, sizeof text, "sha256:%s", hex);
    jsonw_kstr(&w, "checksum", text);
    jsonw_kraw(&w, "settings", buf_slice(&settings));
    jsonw_obj_end(&w);
    buf_deinit(&settings);
}

int claude_settings_read(const char *file, struct buf *ret, struct errmsg *err)
{
    char *space = mem_zalloc(SETTINGS_FILE_BYTES);
    yyjson_doc *doc = NULL;
    struct slice text;
    int rv = textfile_read(file, space, SETTINGS_FILE_BYTES, &text);

    buf_init(ret, SETTINGS_BYTES);
    errmsg_set(err, "%s",
               rv == Q_ETOOBIG ? "it is larger than 256 KiB"
               : rv != 0       ? "it cannot be read"
                               : "expected a JSON object");
    rv = rv != 0 ? rv : json_parse_raw_numbers(text, &doc, err);
    if (rv == 0 && yyjson_is_obj(yyjson_doc_get_root(doc))) {
        settings_write_response(yyjson_doc_get_root(doc), ret);
    } else {
        errmsg_wrap(err, "oidc.login.claude_settings_file");
        rv = Q_EINVAL;
    }
    yyjson_doc_free(doc);
    mem_free(space);
    return rv;
}

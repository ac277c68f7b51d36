#include "node/auth/claude_settings.h"

#include <stdlib.h>

#include "base/crypto.h"
#include "base/json.h"
#include "base/mem.h"
#include "base/textfile.h"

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

static void settings_write_text(struct slice text, struct buf *out)
{
    struct jsonw w;

    jsonw_init(&w, out);
    jsonw_slice(&w, text);
}

static void settings_write(yyjson_val *v, struct buf *out);

static void settings_write_object(yyjson_val *object, struct buf *out)
{
    struct settings_member *members = mem_zalloc((yyjson_obj_size(object) + 1) * sizeof *members);
    yyjson_val *key, *value;
    size_t i, n;

    yyjson_obj_foreach(object, i, n, key, value)
    {
        members[i] = (struct settings_member){json_slice(key), value};
    }
    qsort(members, n, sizeof *members, settings_by_key);
    buf_add_u8(out, '{');
    for (i = 0; i < n; i++) {
        buf_add_str(out, i > 0 ? "," : "");
        settings_write_text(members[i].key, out);
        buf_add_u8(out, ':');
        settings_write(members[i].value, out);
    }
    buf_add_u8(out, '}');
    mem_free(members);
}

/* The checksum covers this form: sorted keys and no spaces. The parser has limited the depth. */
static void settings_write(yyjson_val *v, struct buf *out)
{
    yyjson_val *item;
    size_t i, n;

    if (yyjson_is_obj(v)) {
        settings_write_object(v, out);
    } else if (yyjson_is_arr(v)) {
        buf_add_u8(out, '[');
        yyjson_arr_foreach(v, i, n, item)
        {
            buf_add_str(out, i > 0 ? "," : "");
            settings_write(item, out);
        }
        buf_add_u8(out, ']');
    } else if (yyjson_is_str(v)) {
        settings_write_text(json_slice(v), out);
    } else if (yyjson_is_raw(v)) {
        buf_add(out, yyjson_get_raw(v), yyjson_get_len(v));
    } else {
        buf_add_str(out, yyjson_is_null(v) ? "null" : yyjson_is_true(v) ? "true" : "false");
    }
}

static void settings_write_response(yyjson_val *root, struct buf *out)
{
    char hex[2 * SHA256_BYTES + 1];
    uint8_t hash[SHA256_BYTES];
    struct buf settings;

    buf_init(&settings, SETTINGS_BYTES);
    settings_write(root, &settings);
    crypto_sha256(buf_slice(&settings), hash);
    hex_encode(hash, sizeof hash, hex);
    buf_printf(out, "{\"uuid\":\"%.8s-%.4s-8%.3s-8%.3s-%.12s\",\"checksum\":\"sha256:%s\",", hex,
               hex + 8, hex + 13, hex + 17, hex + 20, hex);
    buf_printf(out, "\"settings\":%.*s}", (int)settings.n, settings.p);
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

#include "node/secrets/kms_api.h"

#include "base/check.h"
#include "base/crypto.h"
#include "base/http/url.h"
#include "base/json.h"
#include "base/jsonw.h"
#include "base/net/listener.h"
#include "base/text/split.h"
#include "node/llm/credentials/cred.h"

#define KMS_WORD_BYTES_MAX 4096

static const struct {
    const char *pattern;
    const char *plaintext, *ciphertext;
    const char *key; /* The member of a response that resolves an alias, or adds the version. */
} kms_apis[KMS_N_] = {
    [KMS_VAULT] = {"*/keys/*", "plaintext", "ciphertext", NULL},
    [KMS_AWS] = {"arn:aws*:kms:*:*:*", "Plaintext", "CiphertextBlob", "KeyId"},
    [KMS_GOOGLE] = {"projects/*/cryptoKeys/*", "plaintext", "ciphertext", NULL},
    [KMS_AZURE] = {"http*://*/keys/*", "value", "value", "kid"},
};

static bool kms_is_word(struct slice s)
{
    return s.n > 0 && s.n <= KMS_WORD_BYTES_MAX && header_is_printable(s) &&
           slice_find(s, ' ') == s.n;
}

static const char *kms_endpoint(const char *variable, const char *otherwise, struct arena *a)
{
    const struct slice url = cred_env(variable);

    return url.n > 0 ? arena_strdup(a, slice_of(url.p, url.n - slice_ends(url, SLICE("/"))))
                     : otherwise;
}

static void kms_locate(struct kms_call *c, struct arena *a)
{
    const char *verb = c->wraps ? "encrypt" : "decrypt", *key = arena_strdup(a, c->key);
    struct slice rest = c->key;

    if (c->service == KMS_VAULT) {
        const size_t mount = slice_search(c->key, SLICE("/keys/"));
        c->url = arena_printf(a, "%.*s/%s/%s", (int)mount, key, verb, key + mount + sizeof "/keys");
    } else if (c->service == KMS_AWS) {
        for (int i = 0; i < 4; i++) { /* The region is the fourth part of an ARN. */
            c->scope = split_next(&rest, ':');
        }
        c->url =
            kms_endpoint("AWS_ENDPOINT_URL_KMS",
                         arena_printf(a, "https://kms.%.*s.amazonaws.com%s", SLICE_FMT(c->scope),
                                      slice_starts(c->scope, SLICE("cn-")) ? ".cn" : ""),
                         a);
    } else if (c->service == KMS_GOOGLE) {
        c->url = arena_printf(a, "%s/v1/%s:%s",
                              kms_endpoint("CLOUDSDK_API_ENDPOINT_OVERRIDES_CLOUDKMS",
                                           "https://cloudkms.googleapis.com", a),
                              key, verb);
    } else {
        c->url = arena_printf(a, "%s/%swrapkey?api-version=7.6", key, c->wraps ? "" : "un");
    }
}

static int kms_check_url(struct kms_call *c, struct arena *a, struct errmsg *err)
{
    struct cred_request q;

    if (cred_url(slice_str(c->url), a, &q, NULL) != 0 ||
        !(q.url.https || addr_is_loopback(q.url.host))) {
        errmsg_set(err, "%s: expected a URL with https, except on loopback", c->url);
        return Q_EINVAL;
    }
    if (c->service == KMS_AZURE) { /* A host gets a token only for the domain that it is in. */
        struct slice domain = slice_str(q.url.host);
        (void)split_next(&domain, '.');
        c->scope =
            slice_str(arena_join(a, SLICE("https://"),
                                 addr_is_loopback(q.url.host) ? SLICE("vault.azure.net") : domain));
    }
    return 0;
}

/* Every pair needs a name and a value, so that a slip cannot leave a key without its context. */
static int kms_split_context(struct kms_call *c, struct errmsg *err)
{
    const size_t at = slice_find(c->key, '?');
    struct slice rest = c->key;

    c->context = slice_of(c->key.p + at, c->key.n - at);
    c->key = split_next(&rest, '?');
    if (c->context.n == 0) {
        return 0;
    }
    do {
        struct slice value = split_next(&rest, '&');
        if (split_next(&value, '=').n == 0 || value.n == 0 || c->service != KMS_AWS) {
            errmsg_set(err, "expected an encryption context as ARN?NAME=VALUE&..., only for AWS");
            return Q_EINVAL;
        }
    } while (rest.n > 0);
    return 0;
}

static void kms_write_context(const struct kms_call *c, struct arena *a, struct jsonw *w)
{
    jsonw_kobj(w, "EncryptionContext");
    for (struct slice rest = slice_of(c->context.p + 1, c->context.n - 1); rest.n > 0;) {
        struct slice value = split_next(&rest, '&');
        jsonw_key_slice(w, percent_decode(a, split_next(&value, '=')));
        jsonw_slice(w, percent_decode(a, value));
    }
    jsonw_obj_end(w);
}

static void kms_write_body(struct kms_call *c, struct arena *a)
{
    struct jsonw_object body;
    struct jsonw *w = jsonw_begin(&body);

    c->sent = c->input;
    if (c->wraps) {
        struct buf text;
        buf_init(&text, KMS_WORD_BYTES_MAX);
        (c->service == KMS_AZURE ? base64url_encode : base64_encode)(c->input, &text);
        c->sent = arena_slice(a, buf_slice(&text));
        buf_deinit(&text);
    }
    if (c->service == KMS_AWS) {
        jsonw_kslice(w, "KeyId", c->key);
        if (c->context.n > 0) {
            kms_write_context(c, a, w);
        }
    } else if (c->service == KMS_AZURE) {
        jsonw_kstr(w, "alg", "RSA-OAEP-256");
    }
    jsonw_kslice(w, c->wraps ? kms_apis[c->service].plaintext : kms_apis[c->service].ciphertext,
                 c->sent);
    c->body = jsonw_finish(&body, a);
}

int kms_api_build(struct kms_call *c, struct arena *a, struct errmsg *err)
{
    for (int i = KMS_N_ - 1; i >= 0 && kms_is_word(c->key); i--) { /* Vault's pattern is widest. */
        if (slice_glob(slice_str(kms_apis[i].pattern), c->key)) {
            c->service = (enum kms_service)i;
            if (kms_split_context(c, err) != 0) {
                return Q_EINVAL;
            }
            kms_locate(c, a);
            kms_write_body(c, a);
            return c->service == KMS_VAULT ? 0 : kms_check_url(c, a, err);
        }
    }
    errmsg_set(
        err, "expected a KMS key: MOUNT/keys/NAME for Vault, an ARN for AWS, "
             "projects/.../cryptoKeys/NAME for Google Cloud, or https://VAULT/keys/NAME for Azure");
    return Q_EINVAL;
}

static struct slice kms_reason(const struct kms_call *c, yyjson_val *root)
{
    yyjson_val *const places[] = {yyjson_arr_get_first(yyjson_obj_get(root, "errors")),
                                  yyjson_obj_get(yyjson_obj_get(root, "error"), "message"),
                                  yyjson_obj_get(root, "message"), yyjson_obj_get(root, "Message"),
                                  yyjson_obj_get(root, "__type")};

    for (size_t i = 0; i < ARRAY_LEN(places); i++) {
        const struct slice reason = slice_trim(json_slice(places[i]));
        if (reason.n > 0 && slice_search(reason, c->sent) == reason.n) {
            return reason;
        }
    }
    return SLICE("");
}

static bool kms_read_result(const struct kms_call *c, yyjson_val *root, struct buf *out)
{
    const char *named = kms_apis[c->service].key;
    const struct slice key = named != NULL ? json_slice(yyjson_obj_get(root, named)) : c->key;
    const struct slice value = json_slice(yyjson_obj_get(
        c->service == KMS_VAULT ? yyjson_obj_get(root, "data") : root,
        c->wraps ? kms_apis[c->service].ciphertext : kms_apis[c->service].plaintext));

    if (!kms_is_word(value)) {
        return false;
    }
    if (!c->wraps) {
        return (c->service == KMS_AZURE ? base64url_decode : base64_decode)(value, out) == 0;
    }
    buf_add_slice(out, key);
    if (c->context.n > 0) {
        buf_add_slice(out, c->context);
    }
    buf_printf(out, " %.*s", SLICE_FMT(value));
    return kms_is_word(key);
}

int kms_api_parse(const struct kms_call *c, int status, struct slice body, struct buf *out,
                  struct errmsg *err)
{
    yyjson_doc *doc = NULL;
    yyjson_val *root = json_parse_loose(body, &doc) == 0 ? yyjson_doc_get_root(doc) : NULL;
    int rv = 0;

    if (status != 200) {
        const struct slice reason = kms_reason(c, root);
        errmsg_set(err, "the KMS returned status %d%s%.*s", status, reason.n > 0 ? ": " : "",
                   SLICE_FMT(reason));
        rv = Q_EREFUSED;
    } else if (!kms_read_result(c, root, out) || out->full) {
        errmsg_set(err, "the KMS returned an invalid response");
        rv = Q_EPROTO;
    }
    yyjson_doc_free(doc);
    return rv;
}

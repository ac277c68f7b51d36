/* The master key file, the responses of Vault and of a KMS, and a proxy's response to CONNECT.
 * Every parser reads the whole input. */
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include "base/check.h"
#include "base/keys/master_keys.h"
#include "base/net/tunnel.h"
#include "node/secrets/kms_api.h"
#include "node/secrets/vault_response.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

static int fuzz_unwrap(const struct master_keys_wrapped *w, uint8_t *ret, struct errmsg *err)
{
    struct kms_call c = {.wraps = w->index % 2 == 1, .key = w->kms_key, .input = w->ciphertext};
    struct arena a;
    int rv;

    arena_init(&a, NULL);
    rv = kms_api_build(&c, &a, err);
    arena_deinit(&a);
    memset(ret, (int)w->index, MASTER_KEY_BYTES);
    return rv;
}

static void fuzz_kms(struct slice s)
{
    struct errmsg err;
    struct buf out;

    buf_init(&out, 1 << 20);
    for (int i = 0; i < 2 * KMS_N_; i++) {
        const struct kms_call c = {.wraps = i % 2 == 1,
                                   .key = SLICE("k"),
                                   .service = (enum kms_service)(i / 2),
                                   .sent = SLICE("sent")};
        buf_clear(&out);
        if (kms_api_parse(&c, 200, s, &out, &err) == 0 && c.wraps) {
            ASSERT(slice_find(buf_slice(&out), '\n') == out.n);
        }
        ASSERT(kms_api_parse(&c, 400, s, &out, &err) != 0);
    }
    buf_deinit(&out);
}

static void fuzz_master_keys(struct slice s)
{
    struct master_keys keys, again;
    struct errmsg err;
    struct buf file;

    buf_init(&file, 2 * s.n + 65536);
    buf_add_slice(&file, s);
    if (master_keys_parse(&file, fuzz_unwrap, &keys, &err) == 0) {
        buf_clear(&file);
        master_keys_write(&keys, &file);
        ASSERT(master_keys_parse(&file, NULL, &again, &err) == 0 && again.n == keys.n);
        ASSERT(crypto_equal(keys.v, again.v, keys.n * MASTER_KEY_BYTES));
    }
    buf_deinit(&file);
}

static void fuzz_vault(int status, struct slice s)
{
    struct errmsg err = {{0}};
    uint64_t lifetime_s = 0;
    struct buf out;

    buf_init(&out, 1 << 20);
    ASSERT(vault_secret_parse(status, s, SLICE("key"), &out, &err) == 0 ? status == 200
                                                                        : err.text[0] != 0);
    buf_clear(&out);
    if (vault_login_parse(status, s, &out, &lifetime_s, &err) == 0) {
        ASSERT((out.n > 0 || out.full) && lifetime_s <= UINT32_MAX);
    }
    buf_deinit(&out);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    const struct slice s = slice_of((const char *)data, n);
    const int status = tunnel_response_parse(s);

    ASSERT(status == Q_EAGAIN || status == Q_EPROTO || (status >= 200 && status < 600));
    fuzz_master_keys(s);
    fuzz_kms(s);
    fuzz_vault(200, s);
    fuzz_vault(404, s);
    return 0;
}

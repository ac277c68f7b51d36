/* What clients send to the gateway's OAuth issuer, and the body of its Raft command. Every parser
 * reads the whole input. */
#include <stddef.h>
#include <stdint.h>

#include "base/check.h"
#include "node/auth/oauth/access.h"
#include "node/auth/oauth/client.h"
#include "node/auth/oauth/user_code.h"
#include "raft/state/login/logins.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

static const uint8_t key[32] = {1};
static const struct oauth_sealer sealer = {key, 1800000000000, false, NULL};

static void read_client(struct slice text, struct arena *a)
{
    const struct config_texts allowed = {(const char *[]){"app://login"}, 1};
    struct oauth_client c, again;

    ASSERT(!oauth_client_find(&sealer, text, &c, a) || slice_eq(text, SLICE("quoratectl")));
    if (oauth_client_read(text, &allowed, &c, a, NULL) != NULL) {
        return;
    }
    ASSERT(oauth_client_find(&sealer, oauth_client_id(&sealer, &c, a), &again, a));
    ASSERT(c.name.n <= OAUTH_CLIENT_NAME_BYTES && slice_eq(c.name, again.name));
    for (size_t i = 0; i < OAUTH_CLIENT_URIS; i++) {
        ASSERT(oauth_client_redirects_to(&again, &allowed, c.uris[i]) == (c.uris[i].n > 0));
    }
    ASSERT(!oauth_client_redirects_to(&again, &allowed, text));
}

static void read_token(struct slice text, struct arena *a)
{
    const struct slice audience = access_is_audience(text) ? text : SLICE("");
    struct access_token t = {.user = slice_of(text.p, text.n % 128), .audience = audience};
    const struct slice token = access_seal(&sealer, &t, OAUTH_NEVER, a);

    ASSERT(access_open(&sealer, text, &t, a) == Q_EPERM);
    ASSERT(access_open(&sealer, token, &t, a) == 0 && access_covers(t.audience, text));
}

static void read_change(struct slice text)
{
    struct login_change change;
    struct buf out;

    buf_init(&out, text.n + 1);
    if (logins_change_read(text, &change) == 0) {
        logins_change_write(&change, &out);
        ASSERT(slice_eq(buf_slice(&out), text));
    }
    buf_deinit(&out);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    const struct slice text = slice_of((const char *)data, n);
    struct slice code;
    struct arena a;

    arena_init(&a, NULL);
    read_client(text, &a);
    read_token(text, &a);
    read_change(text);
    code = user_code_read(&sealer, text, &a);
    code = code.n > 0 ? code : user_code_new(&sealer, &a);
    ASSERT(slice_eq(user_code_read(&sealer, code, &a), code));
    arena_deinit(&a);
    return 0;
}

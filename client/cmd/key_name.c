#include "client/cmd/key_name.h"

#include "base/crypto.h"
#include "base/text/mask.h"

/* People paste a secret with what surrounded it in a header, a URL or a file. */
static struct slice key_name_unwrap(struct slice text, struct arena *a)
{
    const struct slice decoded = percent_decode(a, text);

    if (mask_key_id(mask_find(decoded)).n > 0) {
        return mask_find(decoded);
    }
    text = slice_trim(mask_find(decoded).n > 0 ? decoded : text);
    while (text.n > 2 && (text.p[0] == '"' || text.p[0] == '\'') &&
           text.p[text.n - 1] == text.p[0]) {
        text = slice_trim(slice_of(text.p + 1, text.n - 2));
    }
    return text.n > 7 && slice_ieq(slice_of(text.p, 7), SLICE("bearer "))
               ? slice_trim(slice_of(text.p + 7, text.n - 7))
               : text;
}

/* Returns CLI_NO_MATCH if no key has this secret, or if the node is too old to tell. */
static int key_name_ask(struct cli *cli, struct slice secret, const char **ret)
{
    char hex[2 * SHA256_BYTES + 1];
    uint8_t hash[SHA256_BYTES];
    yyjson_val *found;
    int rc;

    crypto_sha256(secret, hash);
    hex_encode(hash, sizeof hash, hex);
    cli->probes = true;
    rc = cli_get(cli, cli_path(cli, "/admin/v1/key-hashes/%s", hex), &found);
    cli->probes = false;
    if (rc != CLI_OK) {
        return rc;
    }
    *ret = cli_text(found, "id", NULL);
    return *ret != NULL ? CLI_OK
                        : cli_fail(CLI_REFUSED, "that secret belongs to another team's key. Ask "
                                                "an admin to run this command.");
}

/* A refused token looks like a missing key to key_name_ask(). */
static int key_name_fail(struct cli *cli, struct slice secret)
{
    const int rc = cli_get(cli, "/admin/v1/whoami", NULL);

    if (rc != CLI_OK) {
        return rc;
    }
    if (slice_starts(secret, SLICE("qt-"))) {
        return cli_fail(CLI_REFUSED,
                        "that is an admin token, not an API key. Find its name with "
                        "'quoratectl token list', and run 'quoratectl token delete NAME'.");
    }
    return cli_fail(CLI_REFUSED,
                    "no key was found for that secret, which was not sent. Check that it "
                    "is complete, or give the key's name from 'quoratectl key list'.");
}

int key_name_resolve(struct cli *cli, const char **word, enum key_name_care care)
{
    struct arena *a = owned_arena(cli);
    const struct slice text = key_name_unwrap(slice_str(*word), a);
    const bool is_secret = mask_has_secret(slice_str(*word));
    int rc;

    if (mask_key_id(text).n > 0) {
        *word = arena_strdup(a, mask_key_id(text));
        return CLI_OK;
    }
    if (care == KEY_NAME_BY_FORM && !is_secret && !slice_starts(text, SLICE("sk-"))) {
        return CLI_OK;
    }
    rc = key_name_ask(cli, text, word);
    if (rc != CLI_NO_MATCH) {
        return rc;
    }
    return is_secret ? key_name_fail(cli, text) : CLI_OK;
}

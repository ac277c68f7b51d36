/* key create, list, rotate, revoke. A secret is printed once and kept nowhere. */
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/split.h"
#include "client/cmd/cmd.h"
#include "client/cmd/draft.h"
#include "client/output.h"
#include "client/terminal.h"

#define KEY_BODY_BYTES_MAX (64u << 10)

/* The id and the secret on stdout, the advice on stderr. */
static void key_show(struct cli *cli, yyjson_val *answer)
{
    static const struct table_column facts[] = {{"id", "id", false}, {"secret", "secret", false}};
    struct buf out;

    if (cli->args.output != OUTPUT_TABLE) {
        output_print(cli->args.output, answer);
        return;
    }
    buf_init(&out, OUTPUT_BYTES_MAX);
    table_add_facts(&out, facts, ARRAY_LEN(facts), answer);
    output_flush(&out);
    buf_deinit(&out);
    if (yyjson_obj_get(answer, "created_user")) {
        terminal_eprintf("The user %s is new, and was created.\n",
                         cli_text(answer, "created_user", ""));
    }
    if (yyjson_obj_get(answer, "secret")) {
        terminal_eprintf("Save the secret now: it will not be shown again.\n");
    }
}

/* "a,b" as a list. */
void cmd_write_list(struct jsonw *w, const char *key, const char *models)
{
    jsonw_key(w, key);
    jsonw_arr(w);
    for (struct slice rest = slice_str(models), model; split_next_trimmed(&rest, ',', &model);) {
        jsonw_slice(w, model);
    }
    jsonw_arr_end(w);
}

/* The node creates the key's budget and limit in the same revision. */
static int key_send(struct draft *d, yyjson_doc **ret)
{
    yyjson_mut_doc *doc = d->parts->update.doc;
    struct buf body;
    int rc;

    for (const struct draft_part *p = d->parts + 1; p < d->parts + d->n_parts; p++) {
        (void)yyjson_mut_obj_add_val(doc, d->parts->spec, kind_name(p->update.kind),
                                     yyjson_mut_val_mut_copy(doc, p->spec));
    }
    buf_init(&body, KEY_BODY_BYTES_MAX);
    buf_add_slice(&body, update_json(d->parts->spec, &d->changes.arena));
    rc = cli_call(d->cli, "POST", "/admin/v1/keys", &body, ret);
    buf_deinit(&body);
    return rc;
}

static int key_create(struct draft *d, yyjson_doc **ret)
{
    const struct cli *cli = d->cli;
    static const struct {
        enum args_option option;
        const char *key;
    } members[] = {{OPT_TEAM, "team"},
                   {OPT_NAME, "name"},
                   {OPT_USER, "user"},
                   {OPT_EXPIRES, "expires"},
                   {OPT_HASH, "hash"}};
    const char *output = cli_opt(cli, OPT_MAX_OUTPUT);
    uint64_t tokens = 0;
    struct buf body;
    struct jsonw w;
    int rc;

    if (!cli_opt(cli, OPT_TEAM) && changes_find(&d->changes, KIND_KEY, "team") == NULL) {
        return cli_fail(CLI_USAGE, "--team is required: every key belongs to a team");
    }
    if (output != NULL && (scan_u64(slice_str(output), INT32_MAX, &tokens) != 0 || tokens == 0)) {
        return cli_fail(CLI_USAGE, "--max-output-tokens: expected a number from 1 to %d",
                        INT32_MAX);
    }
    buf_init(&body, KEY_BODY_BYTES_MAX);
    jsonw_init(&w, &body);
    jsonw_obj(&w);
    for (size_t i = 0; i < ARRAY_LEN(members); i++) {
        if (cli_opt(cli, members[i].option)) {
            jsonw_kstr(&w, members[i].key, cli_opt(cli, members[i].option));
        }
    }
    if (cli_opt(cli, OPT_TOOLS)) {
        cmd_write_list(&w, "tools", cli_opt(cli, OPT_TOOLS));
    }
    if (cli_opt(cli, OPT_MODELS)) {
        cmd_write_list(&w, "models", cli_opt(cli, OPT_MODELS));
    }
    if (output != NULL) {
        jsonw_ku64(&w, "max_output_tokens", tokens);
    }
    if (cli_opt(cli, OPT_CAN)) {
        cmd_write_list(&w, "can", cli_opt(cli, OPT_CAN));
    }
    jsonw_obj_end(&w);
    d->base = buf_slice(&body);
    rc = draft_prepare(d);
    buf_deinit(&body);
    return rc != CLI_OK ? rc : key_send(d, ret);
}

int cmd_key_request(struct cli *cli, yyjson_doc **ret)
{
    struct draft d;
    int rc = draft_init(&d, cli, DRAFT_CREATE, KIND_KEY, cli->args.n_words);

    rc = rc != CLI_OK ? rc : key_create(&d, ret);
    draft_deinit(&d);
    return rc;
}

int cmd_key_create(struct cli *cli)
{
    yyjson_doc *doc = NULL;
    struct draft d;
    int rc = draft_init(&d, cli, DRAFT_CREATE, KIND_KEY, 0);

    if (rc == CLI_OK && d.name != NULL && (cli_opt(cli, OPT_NAME) != NULL || d.name[0] == 0)) {
        rc = cli_fail(CLI_USAGE, "give the key one name, either as an argument or with --name");
    } else if (d.name != NULL) {
        cli->args.value[OPT_NAME] = d.name;
    }
    rc = rc != CLI_OK ? rc : key_create(&d, &doc);
    if (rc == CLI_OK) {
        key_show(cli, yyjson_doc_get_root(doc));
        for (const struct draft_part *p = d.parts; p < d.parts + d.n_parts; p++) {
            if (p != d.parts) {
                terminal_eprintf("The key has its own %s.\n", kind_name(p->update.kind));
            }
            draft_report_choices(p);
        }
        cli_warn(yyjson_doc_get_root(doc));
    }
    yyjson_doc_free(doc);
    draft_deinit(&d);
    return rc;
}

int cmd_key_status(struct cli *cli)
{
    static const struct table_column facts[] = {{"key", "key", false},
                                                {"refused", "refused", false},
                                                {"last_batch_at", "last batch", false},
                                                {"last_problem_at", "last problem", false},
                                                {"last_problem", "problem", false}};
    yyjson_doc *doc = NULL;
    struct buf text;
    int rc;

    buf_init(&text, OUTPUT_BYTES_MAX);
    buf_add_str(&text, "/admin/v1/keys");
    http_add_segment(&text, cli->args.words[0]);
    buf_add_str(&text, "/status");
    buf_add_u8(&text, 0);
    rc = cli_get(cli, text.p, &doc);
    buf_clear(&text);
    if (rc == CLI_OK && cli->args.output != OUTPUT_TABLE) {
        output_print(cli->args.output, yyjson_doc_get_root(doc));
    } else if (rc == CLI_OK &&
               yyjson_is_null(table_at(yyjson_doc_get_root(doc), "last_batch_at")) &&
               table_at(yyjson_doc_get_root(doc), "refused") == NULL) {
        terminal_printf(
            "No spans have arrived with this key. Check the SDK's URL and key, and that it "
            "flushes before exiting.\n");
    } else if (rc == CLI_OK) {
        table_add_facts(&text, facts, ARRAY_LEN(facts), yyjson_doc_get_root(doc));
        output_flush(&text);
    }
    yyjson_doc_free(doc);
    buf_deinit(&text);
    return rc;
}

int cmd_key_list(struct cli *cli)
{
    cli->args.words[0] = "key";
    cli->args.n_words = 1;
    return cmd_get(cli);
}

/* POST /admin/v1/keys/{id}/{verb} */
static int key_post(struct cli *cli, const char *verb, const struct buf *body, yyjson_doc **ret)
{
    struct buf path;
    int rc;

    buf_init(&path, CLI_PATH_BYTES_MAX);
    buf_add_str(&path, "/admin/v1/keys");
    http_add_segment(&path, cli->args.words[0]);
    buf_printf(&path, "/%s", verb);
    buf_add_u8(&path, 0);
    rc = path.full ? cli_fail(CLI_USAGE, "the id is too long")
                   : cli_call(cli, "POST", path.p, body, ret);
    buf_deinit(&path);
    return rc;
}

int cmd_key_rotate(struct cli *cli)
{
    const char *overlap = cli_opt(cli, OPT_OVERLAP) ? cli_opt(cli, OPT_OVERLAP) : "24h";
    yyjson_doc *doc = NULL;
    struct buf body;
    struct jsonw w;
    int rc;

    buf_init(&body, KEY_BODY_BYTES_MAX);
    jsonw_init(&w, &body);
    jsonw_obj(&w);
    jsonw_kstr(&w, "overlap", overlap);
    jsonw_obj_end(&w);
    rc = key_post(cli, "rotate", &body, &doc);
    if (rc == CLI_OK) {
        key_show(cli, yyjson_doc_get_root(doc));
        terminal_eprintf("The old secret stays valid for %s.\n", overlap);
    }
    yyjson_doc_free(doc);
    buf_deinit(&body);
    return rc;
}

int cmd_key_revoke(struct cli *cli)
{
    yyjson_doc *doc = NULL;
    struct buf body;
    int rc;

    buf_init(&body, KEY_BODY_BYTES_MAX);
    buf_add_str(&body, "{}");
    rc = key_post(cli, "revoke", &body, &doc);
    if (rc == CLI_OK) {
        terminal_printf("key %s: revoked\n", cli->args.words[0]);
        cli_warn(yyjson_doc_get_root(doc));
    }
    yyjson_doc_free(doc);
    buf_deinit(&body);
    return rc;
}

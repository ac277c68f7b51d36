/* key create, list, rotate, revoke. A secret is printed once and kept nowhere. */
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/text/split.h"
#include "client/cmd/cmd.h"
#include "client/cmd/edit/budget_facts.h"
#include "client/cmd/edit/draft.h"
#include "client/terminal.h"
#include "raft/state/child/child.h"

#define KEY_BODY_BYTES_MAX (64u << 10)

/* The id and the secret on stdout, the advice on stderr. */
static void key_show(struct cli *cli, yyjson_val *answer)
{
    static const struct table_column facts[] = {{"id", "id", false}, {"secret", "secret", false}};

    cli_show_facts(cli, answer, facts, ARRAY_LEN(facts));
    if (cli->args.output != OUTPUT_TABLE) {
        return;
    }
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
static int key_send(struct draft *d, yyjson_val **ret)
{
    yyjson_mut_doc *doc = d->parts->update.doc;
    struct buf *body = owned_buf(d->cli, KEY_BODY_BYTES_MAX);

    for (const struct draft_part *p = d->parts + 1; p < d->parts + d->n_parts; p++) {
        (void)yyjson_mut_obj_add_val(doc, d->parts->spec, kind_name(p->update.kind),
                                     yyjson_mut_val_mut_copy(doc, p->spec));
    }
    buf_add_slice(body, update_json(d->parts->spec, &d->changes.arena));
    return cli_call(d->cli, "POST", "/admin/v1/keys", body, ret);
}

static int key_create(struct draft *d, yyjson_val **ret)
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
    struct buf *body = owned_buf(d->cli, KEY_BODY_BYTES_MAX);
    struct jsonw w;
    int rc;

    if (!cli_opt(cli, OPT_TEAM) && changes_find(&d->changes, KIND_KEY, "team") == NULL) {
        return cli_fail(CLI_USAGE, "--team is required: every key belongs to a team");
    }
    if (output != NULL && (scan_u64(slice_str(output), INT32_MAX, &tokens) != 0 || tokens == 0)) {
        return cli_fail(CLI_USAGE, "--max-output-tokens: expected a number from 1 to %d",
                        INT32_MAX);
    }
    jsonw_init(&w, body);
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
    d->base = buf_slice(body);
    rc = draft_prepare(d);
    return rc != CLI_OK ? rc : key_send(d, ret);
}

int cmd_key_request(struct cli *cli, yyjson_val **ret)
{
    struct draft d;
    int rc = draft_init(&d, cli, DRAFT_CREATE, KIND_KEY, cli->args.n_words);

    rc = rc != CLI_OK ? rc : key_create(&d, ret);
    draft_deinit(&d);
    return rc;
}

int cmd_key_create(struct cli *cli)
{
    yyjson_val *doc = NULL;
    struct draft d;
    int rc = draft_init(&d, cli, DRAFT_CREATE, KIND_KEY, 0);

    if (rc == CLI_OK && d.name != NULL && (cli_opt(cli, OPT_NAME) != NULL || d.name[0] == 0)) {
        rc = cli_fail(CLI_USAGE, "give the key one name, either as an argument or with --name");
    } else if (d.name != NULL) {
        cli->args.value[OPT_NAME] = d.name;
    }
    rc = rc != CLI_OK ? rc : key_create(&d, &doc);
    if (rc == CLI_OK) {
        key_show(cli, doc);
        for (const struct draft_part *p = d.parts; p < d.parts + d.n_parts; p++) {
            if (p != d.parts) {
                terminal_eprintf("The key has its own %s.\n", kind_name(p->update.kind));
            }
            draft_report_choices(p);
        }
        if (changes_find(&d.changes, KIND_BUDGET, NULL) != NULL) {
            budget_facts_of_key(cli, cli_text(doc, "id", ""));
        }
        cli_warn(doc);
    }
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
    yyjson_val *doc = NULL;
    const int rc =
        cli_get(cli, cli_path(cli, "/admin/v1/keys/%s/status", cli->args.words[0]), &doc);

    if (rc == CLI_OK && cli->args.output == OUTPUT_TABLE &&
        yyjson_is_null(table_at(doc, "last_batch_at")) && table_at(doc, "refused") == NULL) {
        terminal_printf(
            "No spans have arrived with this key. Check the SDK's URL and key, and that it "
            "flushes before exiting.\n");
    } else if (rc == CLI_OK) {
        cli_show_facts(cli, doc, facts, ARRAY_LEN(facts));
    }
    return rc;
}

int cmd_key_list(struct cli *cli)
{
    cli->args.words[0] = "key";
    cli->args.n_words = 1;
    return cmd_get(cli);
}

/* POST /admin/v1/keys/{id}/{verb} */
static int key_post(struct cli *cli, const char *verb, const struct buf *body, yyjson_val **ret)
{
    const char *path = cli_path(cli, "/admin/v1/keys/%s/%s", cli->args.words[0], verb);

    return path == NULL ? cli_fail(CLI_USAGE, "the id is too long")
                        : cli_call(cli, "POST", path, body, ret);
}

int cmd_key_rotate(struct cli *cli)
{
    const char *overlap = cli_opt(cli, OPT_OVERLAP) ? cli_opt(cli, OPT_OVERLAP) : "24h";
    yyjson_val *doc = NULL;
    struct buf *body = owned_buf(cli, KEY_BODY_BYTES_MAX);
    struct jsonw w;
    int rc;

    jsonw_init(&w, body);
    jsonw_obj(&w);
    jsonw_kstr(&w, "overlap", overlap);
    jsonw_obj_end(&w);
    rc = key_post(cli, "rotate", body, &doc);
    if (rc == CLI_OK) {
        key_show(cli, doc);
        if (strpbrk(overlap, "123456789") == NULL) {
            terminal_eprintf("All old secrets are now invalid.\n");
        } else {
            terminal_eprintf("The old secret stays valid for %s.\n", overlap);
        }
        cli_warn(doc);
    }
    return rc;
}

/* Returns CLI_NO_MATCH if the name is not that of a child key. */
static int key_revoke_child(struct cli *cli, yyjson_val **ret)
{
    const char *path = cli_path(cli, "/admin/v1/child-keys/%s", cli->args.words[0]);

    return slice_starts(slice_str(cli->args.words[0]), SLICE(CHILD_ID_PREFIX)) &&
                   cli_peek(cli, path, NULL) == 200
               ? cli_call(cli, "DELETE", path, NULL, ret)
               : CLI_NO_MATCH;
}

int cmd_key_revoke(struct cli *cli)
{
    yyjson_val *doc = NULL;
    struct buf *body = owned_buf(cli, KEY_BODY_BYTES_MAX);
    int rc;

    buf_add_str(body, "{}");
    rc = key_revoke_child(cli, &doc);
    rc = rc != CLI_NO_MATCH ? rc : key_post(cli, "revoke", body, &doc);
    if (rc == CLI_OK) {
        terminal_printf("key %s: revoked\n", cli->args.words[0]);
        cli_warn(doc);
    }
    return rc;
}

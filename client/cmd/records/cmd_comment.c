/* The comment list and comment add commands. Phoenix's notes are stored as scores without a value,
 * and are listed as comments too. */
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/jsonw.h"
#include "client/cmd/cmd.h"
#include "client/output.h"
#include "client/terminal.h"

static const struct comment_object {
    const char *word, *type;
    const char *field; /* The field of a note that names such an object. */
} comment_objects[] = {{"trace", "TRACE", "trace"},
                       {"span", "OBSERVATION", "parent"},
                       {"session", "SESSION", "session"},
                       {"prompt", "PROMPT", NULL}};

/* Returns NULL after printing an error. */
static const struct comment_object *comment_object(const char *word)
{
    for (size_t i = 0; i < ARRAY_LEN(comment_objects); i++) {
        if (strcmp(word, comment_objects[i].word) == 0) {
            return &comment_objects[i];
        }
    }
    (void)cli_fail(CLI_USAGE, "expected trace, span, session or prompt, not '%s'", word);
    return NULL;
}

static void comment_path(const struct cli *cli, struct buf *path)
{
    buf_clear(path);
    buf_add_str(path, "/admin/v1/comments?team=");
    http_add_query(path, cli_opt(cli, OPT_TEAM) != NULL ? cli_opt(cli, OPT_TEAM) : "");
}

/* Copies the members @from of each item, under the names that comments have. */
static void comment_collect(yyjson_mut_doc *all, yyjson_val *page, const char *const from[5])
{
    static const char *const to[] = {"id", "team", "created_at", "author_user_id", "content"};
    yyjson_val *one;
    size_t i, n;

    yyjson_arr_foreach(table_at(page, "items"), i, n, one)
    {
        yyjson_mut_val *row = yyjson_mut_arr_add_obj(all, yyjson_mut_doc_get_root(all));

        for (size_t k = 0; k < ARRAY_LEN(to); k++) {
            (void)yyjson_mut_obj_add_strcpy(all, row, to[k], cli_text(one, from[k], ""));
        }
    }
}

static int comment_fetch(struct cli *cli, const struct comment_object *o, yyjson_mut_doc *all)
{
    static const char *const from[] = {"id", "team", "created_at", "author_user_id", "content"};
    yyjson_val *page = NULL;
    struct buf *path = owned_buf(cli, CLI_PATH_BYTES_MAX);
    int rc;
    const size_t mark = owned_mark(cli);

    do {
        comment_path(cli, path);
        buf_printf(path, "&limit=%d&object_type=%s&object_id=", CLI_PAGE, o->type);
        http_add_query(path, cli->args.words[1]);
        buf_printf(path, "&after=%s", cli_text(page, "next", "0"));
        buf_add_u8(path, 0);
        owned_release(cli, mark);
        page = NULL;
        rc = path->full ? cli_fail(CLI_USAGE, "the ID is too long") : cli_get(cli, path->p, &page);
        comment_collect(all, rc == CLI_OK ? page : NULL, from);
    } while (rc == CLI_OK && table_at(page, "next") != NULL);
    return rc;
}

static void comment_write_is(struct jsonw *w, const char *field, const char *value)
{
    jsonw_obj(w);
    jsonw_kstr(w, "field", field);
    jsonw_kstr(w, "op", "eq");
    jsonw_kstr(w, "value", value);
    jsonw_obj_end(w);
}

static int comment_fetch_notes(struct cli *cli, const struct comment_object *o, yyjson_mut_doc *all)
{
    static const char *const from[] = {"id", "team", "at", "author", "why"};
    yyjson_val *page = NULL;
    struct buf *body = owned_buf(cli, 8 * CLI_PATH_BYTES_MAX);
    struct jsonw w;
    int rc;

    jsonw_init_obj(&w, body);
    jsonw_kstr(&w, "from", "scores");
    jsonw_ku64(&w, "limit", 10000);
    jsonw_karr(&w, "filter");
    jsonw_str(&w, "name=note comment=* not output=*");
    comment_write_is(&w, o->field, cli->args.words[1]);
    if (cli_opt(cli, OPT_TEAM) != NULL) {
        comment_write_is(&w, "team", cli_opt(cli, OPT_TEAM));
    }
    jsonw_arr_end(&w);
    jsonw_obj_end(&w);
    rc = cli_call(cli, "POST", "/admin/v1/query", body, &page);
    comment_collect(all, rc == CLI_OK ? page : NULL, from);
    return rc;
}

int cmd_comment_list(struct cli *cli)
{
    static const struct table_column columns[] = {{"created_at", "AT", false},
                                                  {"team", "TEAM", false},
                                                  {"author_user_id", "AUTHOR", false},
                                                  {"content", "COMMENT", false}};
    const struct comment_object *o = comment_object(cli->args.words[0]);
    yyjson_mut_doc *all;
    yyjson_val *table;
    int rc;

    if (o == NULL) {
        return CLI_USAGE;
    }
    all = owned_mut_doc(cli);
    yyjson_mut_doc_set_root(all, yyjson_mut_arr(all));
    rc = comment_fetch(cli, o, all);
    if (rc == CLI_OK && o->field != NULL) {
        rc = comment_fetch_notes(cli, o, all);
    }
    if (rc == CLI_OK) {
        table = owned_doc(cli, yyjson_mut_doc_imut_copy(all, NULL));
        cli_show(cli, table, columns, ARRAY_LEN(columns));
    }
    return rc;
}

int cmd_comment_add(struct cli *cli)
{
    const struct comment_object *o = comment_object(cli->args.words[0]);
    yyjson_val *doc = NULL;
    struct buf *path = owned_buf(cli, CLI_PATH_BYTES_MAX);
    struct buf *body = owned_buf(cli, OUTPUT_BYTES_MAX);
    struct jsonw w;
    int rc;

    if (o == NULL) {
        return CLI_USAGE;
    }
    comment_path(cli, path);
    buf_add_u8(path, 0);
    jsonw_init_obj(&w, body);
    jsonw_kstr(&w, "object_type", o->type);
    jsonw_kstr(&w, "object_id", cli->args.words[1]);
    jsonw_kstr(&w, "content", cli->args.words[2]);
    jsonw_obj_end(&w);
    rc = path->full ? cli_fail(CLI_USAGE, "the team's name is too long")
                    : cli_call(cli, "POST", path->p, body, &doc);
    if (rc == CLI_OK) {
        terminal_printf("comment %s: added\n", cli_text(doc, "id", ""));
    }
    return rc;
}

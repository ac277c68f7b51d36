/* explain, schema, completion: what can be written, for people, editors and shells. */
#include <stdio.h>
#include <string.h>

#include "base/spec/schema.h"
#include "client/cmd/cmd.h"
#include "client/explain.h"
#include "client/output.h"
#include "client/suggest.h"
#include "client/terminal.h"

/* A word that names no kind is the id of a request: its nodes know it. */
int cmd_explain(struct cli *cli)
{
    struct slice path = slice_str(cli->args.words[0]);
    struct errmsg err = {0};
    struct buf *out = owned_buf(cli, OUTPUT_BYTES_MAX);
    int rc;

    if (!explain_is_path(path)) {
        struct suggest s = {.typed = slice_of(path.p, slice_find(path, '.'))};
        rc = cli_connect(cli);
        rc = rc ? rc : cmd_explain_request(cli);
        suggest_offer_kinds(&s);
        suggest_offer(&s, SLICE("node"));
        if (rc != CLI_OK && s.best[0] != 0) {
            (void)cli_fail(rc,
                           "'%.*s' is not a resource kind, so it was treated as a request ID.%s",
                           SLICE_FMT(s.typed), suggest_sentence(&s));
        }
        return rc;
    }
    rc = explain_add(path, out, &err);
    if (rc == 0) {
        output_flush(out);
    }
    return rc == 0 ? CLI_OK : cli_fail(CLI_USAGE, "%s", err.text);
}

int cmd_schema(struct cli *cli)
{
    const char *what = cli->args.n_words > 0 ? cli->args.words[0] : "cluster";
    yyjson_val *doc = NULL;
    struct buf *out = owned_buf(cli, OUTPUT_BYTES_MAX);

    if (strcmp(what, "node") == 0) {
        schema_add_node(out);
    } else if (strcmp(what, "cluster") == 0) {
        schema_add_cluster(out);
    } else {
        return cli_fail(CLI_USAGE, "unknown schema '%s': use cluster or node", what);
    }
    doc = owned_parse(cli, buf_slice(out));
    if (doc != NULL) {
        output_print(OUTPUT_JSON, doc);
    }
    return CLI_OK;
}

int cmd_completion(struct cli *cli)
{
    static const char *const scripts[][2] = {
        {"bash", "_quoratectl() {\n"
                 "    mapfile -t COMPREPLY < <(quoratectl __complete "
                 "\"${COMP_WORDS[@]:1:COMP_CWORD}\" 2>/dev/null)\n"
                 "}\n"
                 "complete -o default -F _quoratectl quoratectl\n"},
        {"zsh", "#compdef quoratectl\n"
                "_quoratectl() {\n"
                "    local -a found\n"
                "    found=(${(f)\"$(quoratectl __complete \"${(@)words[2,CURRENT]}\" "
                "2>/dev/null)\"})\n"
                "    if (( $#found )); then compadd -a found; else _files; fi\n"
                "}\n"
                "compdef _quoratectl quoratectl\n"},
        {"fish", "complete -c quoratectl -a '(quoratectl __complete (commandline -opc)[2..-1] "
                 "(commandline -ct) 2>/dev/null)'\n"},
    };

    for (unsigned i = 0; i < 3; i++) {
        if (strcmp(cli->args.words[0], scripts[i][0]) == 0) {
            terminal_printf("%s", scripts[i][1]);
            return CLI_OK;
        }
    }
    return cli_fail(CLI_USAGE, "unsupported shell '%s': use bash, zsh or fish", cli->args.words[0]);
}

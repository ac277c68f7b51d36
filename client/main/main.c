/* quoratectl manages a Quorate cluster through the admin API of any of its nodes.
 *
 * The words on the command line select a row of the command table (command.h). If the arguments and
 * flags fit that row, its function runs and returns the exit code. Errors go to stderr. */
#include <signal.h>
#include <stdio.h>
#include <string.h>

#include "client/cmd/cmd.h"
#include "client/cmd/key_name.h"
#include "client/main/cmd_help.h"
#include "client/main/command.h"
#include "client/main/complete.h"
#include "client/main/grammar.h"
#include "client/main/help.h"
#include "client/main/manual.h"
#include "client/output.h"
#include "client/preview/preview.h"
#include "client/terminal.h"

/* Drops the command's own words, so that words[0] is its first argument. */
static void main_shift(struct args *a, unsigned n)
{
    a->n_words -= n;
    memmove(a->words, a->words + n, a->n_words * sizeof(a->words[0]));
}

/* Wherever a command takes the name of an existing key, it also takes its secret. */
static int main_resolve_keys(struct cli *cli, const struct command *c)
{
    struct args *a = &cli->args;

    if (c->run == cmd_key_revoke || c->run == cmd_key_rotate || c->run == cmd_key_status) {
        return key_name_resolve(cli, &a->words[0], KEY_NAME_ANY_TEXT);
    }
    if (c->takes_kind && c->run != cmd_create && a->n_words > 1 &&
        strcmp(cli_kind(a->words[0]), "key") == 0) {
        return key_name_resolve(cli, &a->words[1], KEY_NAME_BY_FORM);
    }
    if (c->run == cmd_budget_adjust || c->run == cmd_budget_override ||
        c->run == cmd_budget_transfer || c->run == cmd_budget_resolve) {
        return CLI_OK; /* Their --key is an idempotency key. */
    }
    return a->value[OPT_KEY] != NULL ? key_name_resolve(cli, &a->value[OPT_KEY], KEY_NAME_BY_FORM)
                                     : CLI_OK;
}

static int main_run(struct cli *cli)
{
    struct args *a = &cli->args;
    struct errmsg err = {0};
    unsigned n;
    const struct command *c = command_find(a->words, a->n_words, &n);
    int rc;

    if (a->value[OPT_HELP] && help_print(a)) {
        return CLI_OK;
    }
    if (c == NULL || help_is_mistyped_subcommand(c, a, n)) {
        return help_fail_command(a);
    }
    main_shift(a, n);
    if (c->run != cmd_help && command_check(c, a, &err) != 0) {
        return help_fail_usage(c, a, err.text);
    }
    if (c->takes_kind && cli_kind(a->words[0]) == NULL) {
        return CLI_USAGE;
    }
    rc = c->is_local ? CLI_OK : cli_connect(cli);
    if (rc == CLI_OK && !c->is_local) {
        rc = main_resolve_keys(cli, c);
    }
    if (rc == CLI_OK && a->output == OUTPUT_CSV && strcmp(a->value[OPT_OUTPUT], "excel") == 0) {
        terminal_write_for_spreadsheet();
    }
    return rc ? rc : c->run(cli);
}

/* The build runs `quoratectl __man` to fill in the man page. */
static int main_man(void)
{
    struct buf out;

    buf_init(&out, OUTPUT_BYTES_MAX);
    manual_add_roff(&out);
    output_flush(&out);
    buf_deinit(&out);
    return ferror(stdout) ? CLI_REFUSED : CLI_OK;
}

int main(int argc, char **argv)
{
    struct cli cli = {0};
    struct errmsg err = {0};
    int rc;

    /* The agent must not inherit an ignored SIGPIPE. */
    if (argc > 3 && strcmp(argv[1], "__shim") == 0) {
        return cmd_shim(argv[2], argv + 3);
    }
    (void)signal(SIGPIPE, SIG_IGN);
    if (argc > 1 && strcmp(argv[1], "__complete") == 0) {
        return complete_main(argc - 2, argv + 2);
    }
    if (argc == 2 && strcmp(argv[1], "__man") == 0) {
        return main_man();
    }
    terminal_hide_arguments(argv);
    rc = grammar_parse(&cli.args, argc, argv, &err);
    if (rc == 0) {
        rc = main_run(&cli);
    } else {
        rc = cli.args.unknown_flag != NULL ? help_fail_flag(&cli.args) : cli_fail_err(rc, &err);
    }
    if ((fflush(stdout) != 0 || ferror(stdout)) && rc == CLI_OK && !output_is_closed()) {
        rc = cli_fail(CLI_REFUSED, "cannot write to stdout");
    }
    preview_warn(&cli);
    cli_deinit(&cli);
    return rc;
}

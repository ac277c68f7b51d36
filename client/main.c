/* quoratectl: administers a Quorate cluster through the admin API of any of its nodes.
 *
 * All goes well: the words name a command of the table below, its options fit, the command calls a
 * node and prints, exit code 0. Otherwise one sentence goes to stderr, and the exit code says
 * whose turn it is: 1 the node refused, 2 the command line is wrong, 3 no node answered. */
#include <signal.h>
#include <stdio.h>
#include <string.h>

#include "base/spec/spec.h"
#include "client/command.h"
#include "client/complete.h"
#include "client/output.h"

static void main_help(FILE *out)
{
    (void)fputs("quoratectl: administer a Quorate cluster\n\n", out);
    for (size_t i = 0; i < command_count; i++) {
        const struct command *c = &command_all[i];
        (void)fprintf(out, "  %s%s%s\n        %s\n", c->words, c->usage[0] ? " " : "", c->usage,
                      c->what);
    }
    (void)fputs(
        "\nAnywhere:\n"
        "  --endpoint URL     a node's admin address; repeat it, and the next is tried when\n"
        "                     one is down (QUORATE_ENDPOINT, separated by spaces)\n"
        "  --token-file FILE  holds the admin token (QUORATE_TOKEN_FILE)\n"
        "  --cacert FILE      the CA of the nodes' certificates (QUORATE_CACERT)\n"
        "  --proxy URL        the way to the nodes; http_proxy is for others\n"
        "  -o table|json|yaml\n",
        out);
    (void)fprintf(out,
                  "\nKinds: %s\n"
                  "Exit codes: 0 done, 1 refused, 2 wrong command line, 3 no node answered\n",
                  kind_names());
}

/* How many of the words given @text ("key create") takes; 0 when it is another command. */
static unsigned main_match(const struct args *a, const char *text)
{
    unsigned n = 0;

    while (*text) {
        size_t len = strcspn(text, " ");
        if (n == a->n_words || strlen(a->words[n]) != len || memcmp(a->words[n], text, len) != 0) {
            return 0;
        }
        n++;
        text += len + (text[len] == ' ');
    }
    return n;
}

/* Says what could have been meant. */
static int main_no_command(const struct args *a)
{
    bool begun = false;

    for (size_t i = 0; i < command_count; i++) {
        const struct command *c = &command_all[i];
        size_t len = strcspn(c->words, " ");
        if (c->words[len] && strlen(a->words[0]) == len && !memcmp(a->words[0], c->words, len)) {
            (void)fprintf(stderr, "%s quoratectl %s %s\n", begun ? "      " : "usage:", c->words,
                          c->usage);
            begun = true;
        }
    }
    if (begun) {
        return CLI_USAGE;
    }
    return cli_fail(CLI_USAGE, "there is no command '%s'; 'quoratectl help' lists them",
                    a->words[0]);
}

/* Drops the command's own words: words[0] is its first argument then. */
static void main_shift(struct args *a, unsigned n)
{
    a->n_words -= n;
    memmove(a->words, a->words + n, a->n_words * sizeof(a->words[0]));
}

static int main_run(struct cli *cli, const struct command *c, unsigned n_matched)
{
    struct errmsg err = {0};
    int rc;

    main_shift(&cli->args, n_matched);
    if (strcmp(c->words, "help") == 0) {
        main_help(stdout);
        return CLI_OK;
    }
    if (cli->args.value[OPT_HELP]) {
        (void)printf("usage: quoratectl %s %s\n%s\n", c->words, c->usage, c->what);
        return CLI_OK;
    }
    if (cli->args.n_words < c->args_min || cli->args.n_words > c->args_max) {
        return cli_fail(CLI_USAGE, "usage: quoratectl %s %s", c->words, c->usage);
    }
    if (args_refuse_others(&cli->args, OPT_ANYWHERE | c->options, &err)) {
        return cli_fail(CLI_USAGE, "%s\nusage: quoratectl %s %s", err.text, c->words, c->usage);
    }
    if (cli->args.output == OUTPUT_CSV && !(c->options & OPT_BIT(BY)) &&
        c->run != cmd_requests_export) {
        return cli_fail(CLI_USAGE, "-o csv is for usage and requests export");
    }
    if (!c->run) {
        (void)printf("quoratectl %s\n", QUORATE_VERSION);
        return CLI_OK;
    }
    if (c->options & (OPT_BIT(CONFIG) | COMMAND_LOCAL)) {
        rc = c->run(cli); /* No node is asked, or by itself. */
        http_deinit(&cli->http);
        return rc;
    }
    rc = cli_connect(cli);
    rc = rc ? rc : c->run(cli);
    http_deinit(&cli->http);
    return rc;
}

static int main_find(struct cli *cli)
{
    if (cli->args.n_words == 0) {
        main_help(cli->args.value[OPT_HELP] ? stdout : stderr);
        return cli->args.value[OPT_HELP] ? CLI_OK : CLI_USAGE;
    }
    for (size_t i = 0; i < command_count; i++) {
        unsigned n = main_match(&cli->args, command_all[i].words);
        if (n) {
            return main_run(cli, &command_all[i], n);
        }
    }
    return main_no_command(&cli->args);
}

int main(int argc, char **argv)
{
    struct cli cli = {0};
    struct errmsg err = {0};
    int rc;

    (void)signal(SIGPIPE, SIG_IGN);
    if (argc > 1 && strcmp(argv[1], "__complete") == 0) {
        return complete_main(argc - 2, argv + 2);
    }
    rc = args_init(&cli.args, argc, argv, &err);
    rc = rc ? cli_fail_err(rc, &err) : main_find(&cli);
    args_deinit(&cli.args);
    if ((fflush(stdout) != 0 || ferror(stdout)) && rc == CLI_OK && !output_is_closed()) {
        rc = cli_fail(CLI_REFUSED, "stdout cannot be written");
    }
    return rc;
}

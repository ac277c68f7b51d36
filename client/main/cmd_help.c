#include "client/main/cmd_help.h"

#include <stdio.h>

#include "base/version/version.h"
#include "client/main/help.h"
#include "client/terminal.h"

/* An unknown topic prints the list of commands and a suggestion, and still succeeds. */
int cmd_help(struct cli *cli)
{
    if (!help_print(&cli->args)) {
        (void)help_print(&(struct args){0});
        (void)help_fail_command(&cli->args);
    }
    return CLI_OK;
}

int cmd_version(struct cli *cli)
{
    (void)cli;
    terminal_printf("quoratectl %s\n", QUORATE_VERSION);
    return CLI_OK;
}

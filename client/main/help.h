/* Renders the command table as terminal help, and reports command lines that name no known command
 * or flag. Nothing here contacts a node. */
#ifndef CLIENT_MAIN_HELP_H_
#define CLIENT_MAIN_HELP_H_

#include "client/main/command.h"

#define HELP_COLUMNS 100

/* The explanation of each exit code, indexed by the code. */
extern const char *const help_exit_codes[CLI_UNREACHABLE + 1];

/* Appends @text, wrapped at @width. The cursor is at @column; further lines start at @indent. */
void help_add_wrapped(struct buf *out, const char *text, size_t column, size_t indent,
                      size_t width);
/* Appends "quoratectl key rotate NAME [flags]", without a newline. */
void help_add_usage(struct buf *out, const struct command *c);
/* Appends "--team NAME", without a newline. */
void help_add_flag_name(struct buf *out, const struct command_flag *f);
/* Appends all commands by group, the global flags and the exit codes. */
void help_add_overview(struct buf *out);
void help_add_command(struct buf *out, const struct command *c);

/* Returns whether the word after the @n words of @c resembles a subcommand, as in "audit verfy". */
bool help_is_mistyped_subcommand(const struct command *c, const struct args *a, unsigned n);

/* The following functions print to stderr and return CLI_USAGE. */

/* Reports that the words in @a name no command, and suggests one. */
int help_fail_command(const struct args *a);
/* Reports `a->unknown_flag`, and suggests a flag. */
int help_fail_flag(const struct args *a);
/* Reports @problem with the arguments in @a, followed by the usage of @c. */
int help_fail_usage(const struct command *c, const struct args *a, const char *problem);

/* Prints the help that the words in @a ask for: the overview, a command or a noun such as "key".
 * Returns false, and prints nothing, if they name none of these. */
bool help_print(const struct args *a);

#endif /* CLIENT_MAIN_HELP_H_ */

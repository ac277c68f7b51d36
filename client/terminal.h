/* All output to stdout and stderr passes through here, because much of it has users' text, and a
 * terminal would obey the control characters in that. tests/tidy refuses other ways to print. */
#ifndef CLIENT_TERMINAL_H_
#define CLIENT_TERMINAL_H_

#include <stdio.h>

#include "base/slice.h"

/* Messages on stdout will not repeat a secret that is in @argv. */
void terminal_hide_arguments(char **argv);
/* Prints a message to stdout or to stderr, with its control characters escaped. On stderr, all
 * secrets are masked. */
void terminal_printf(const char *fmt, ...) __attribute__((format(printf, 1, 2)));
void terminal_eprintf(const char *fmt, ...) __attribute__((format(printf, 1, 2)));
/* Writes data to stdout. A file or a pipe gets its exact bytes. Returns false after an error. */
bool terminal_write(struct slice data);
/* From now on that data is CSV, which gets a byte order mark and guards (base/text/csv_guard.h). */
void terminal_write_for_spreadsheet(void);
/* Sends the program's own control @sequence to @stream, which is a terminal. */
void terminal_control(FILE *stream, const char *sequence);
/* Asks a person to confirm what cannot be undone. A script is not asked, and gets true. */
bool terminal_confirm(void);

#endif /* CLIENT_TERMINAL_H_ */

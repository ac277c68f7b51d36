/* Prints an agent's settings, or merges them into its files. These return exit codes. */
#ifndef CLIENT_CONNECT_FILES_H_
#define CLIENT_CONNECT_FILES_H_

#include "client/connect/agents.h"

int files_print(const struct agents_plan *p);
/* Changes nothing, but fails if files_merge() could not understand or change a file. */
int files_check(const struct agents_plan *p);
/* Replaces each file atomically, and keeps its first version as FILE.before-quorate. */
int files_merge(const struct agents_plan *p);

/* Replaces the file atomically. Only its owner can read it. */
int files_store(struct arena *a, const char *path, struct slice text);
int files_make_directory(struct arena *a, const char *directory); /* And its parents. */

#endif /* CLIENT_CONNECT_FILES_H_ */

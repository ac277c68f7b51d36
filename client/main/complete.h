/* What may follow on a command line, for shells: `quoratectl completion bash` prints a function
 * that asks `quoratectl __complete WORD...` with every key. */
#ifndef CLIENT_MAIN_COMPLETE_H_
#define CLIENT_MAIN_COMPLETE_H_

#include "client/cli.h"

/* One candidate a line, for the last of @words, which may be begun or empty. Names of resources are
 * asked of a node when @cli is not NULL. */
void complete_add(struct cli *cli, int n_words, char **words, struct buf *out);
/* `quoratectl __complete`: the exit code. */
int complete_main(int n_words, char **words);

#endif /* CLIENT_MAIN_COMPLETE_H_ */

/* What a run and its subagents have spent. The gateway forgets a key soon after it has ended, so
 * the bill is collected from reports during the run. */
#ifndef CLIENT_RUN_BILL_H_
#define CLIENT_RUN_BILL_H_

#include "base/json.h"
#include "base/money.h"

#define BILL_KEYS_MAX 100 /* Further keys appear only in the sums of their ancestors. */

struct bill_line {
    char name[64], spent[48], amount[48];
    i128 cost;
    i128 doubt; /* The cap has counted it too, but it is no cost. */
    int parent; /* The index of its line; -1 for the run itself. */
    char id[32];
};

struct bill {
    struct bill_line lines[BILL_KEYS_MAX];
    int n;
    bool is_cut, is_settled;
    struct {
        char at[32], code[64], request_id[64], message[4096];
    } refusal; /* The latest that any node has reported. `at` is empty without one. */
};

/* Takes the gateway's report of the run's key, with its children. */
void bill_update(struct bill *b, yyjson_val *key);
/* Prints the largest parts in its report of what the key has paid for. */
void bill_print_parts(const struct bill *b, yyjson_val *report);
/* @exit_code is that of the program. */
void bill_write(const struct bill *b, int exit_code, struct buf *out);

#endif /* CLIENT_RUN_BILL_H_ */

/* The hard budget that the flags of `budget create` and `team create` describe. */
#ifndef CLIENT_CMD_NEW_BUDGET_H_
#define CLIENT_CMD_NEW_BUDGET_H_

#include "base/jsonw.h"
#include "client/cli.h"

struct new_budget {
    struct slice limit, unit, every; /* The parts of "500usd/month". */
    const char *allowance, *tz;      /* Either may be NULL. */
    bool clamp;
};

/* Returns an exit code. */
int new_budget_read(const struct cli *cli, struct new_budget *ret);
/* Writes the members of the spec, except `match`. */
void new_budget_write(struct jsonw *w, const struct new_budget *b);
void new_budget_report(const char *name, const struct new_budget *b);

#endif /* CLIENT_CMD_NEW_BUDGET_H_ */

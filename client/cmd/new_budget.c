#include "client/cmd/new_budget.h"

#include <string.h>

#include "base/money.h"
#include "client/terminal.h"

static bool new_budget_is_word(struct slice s)
{
    for (size_t i = 0; i < s.n; i++) {
        if (!((s.p[i] >= 'a' && s.p[i] <= 'z') || s.p[i] == '_')) {
            return false;
        }
    }
    return s.n > 0;
}

/* "500usd/month" */
static int new_budget_parse(const char *text, struct new_budget *ret)
{
    struct slice s = slice_str(text);
    size_t digits = strspn(text, "0123456789.");
    size_t slash = slice_find(s, '/');
    i128 amount;

    if (slash == s.n || digits >= slash) {
        return Q_EINVAL;
    }
    ret->limit = slice_of(text, digits);
    ret->unit = slice_of(text + digits, slash - digits);
    ret->every = slice_of(text + slash + 1, s.n - slash - 1);
    if (amount_parse(ret->limit, 12, &amount) != 0 || text[0] == '.' || text[digits - 1] == '.') {
        return Q_EINVAL;
    }
    /* JSON knows no leading zeros. */
    if (text[0] == '0' && digits > 1 && text[1] != '.') {
        return Q_EINVAL;
    }
    return new_budget_is_word(ret->unit) && new_budget_is_word(ret->every) ? 0 : Q_EINVAL;
}

int new_budget_read(const struct cli *cli, struct new_budget *ret)
{
    const char *text = cli_opt(cli, OPT_BUDGET);

    *ret =
        (struct new_budget){.allowance = cli_opt(cli, OPT_ALLOWANCE), .tz = cli_opt(cli, OPT_TZ)};
    if (cli_opt(cli, OPT_CLAMP) && cli_opt(cli, OPT_NO_CLAMP)) {
        return cli_fail(CLI_USAGE, "--clamp and --no-clamp contradict each other; remove one");
    }
    if (text == NULL) {
        return cli_fail(CLI_USAGE, "--budget is required, such as --budget 500usd/month");
    }
    if (new_budget_parse(text, ret) != 0) {
        return cli_fail(CLI_USAGE, "--budget must be AMOUNT/PERIOD, such as 500usd/month, not '%s'",
                        text);
    }
    /* A shorter response does not help a budget that counts no output. */
    ret->clamp = cli_opt(cli, OPT_CLAMP) != NULL ||
                 (cli_opt(cli, OPT_NO_CLAMP) == NULL && !slice_eq(ret->unit, SLICE("requests")) &&
                  !slice_eq(ret->unit, SLICE("input_tokens")));
    return CLI_OK;
}

void new_budget_write(struct jsonw *w, const struct new_budget *b)
{
    jsonw_kslice(w, "unit", b->unit);
    jsonw_key(w, "limit");
    jsonw_raw(w, b->limit);
    jsonw_key(w, "window");
    jsonw_obj(w);
    jsonw_kslice(w, "every", b->every);
    if (b->tz != NULL) {
        jsonw_kstr(w, "tz", b->tz);
    }
    jsonw_obj_end(w);
    jsonw_kstr(w, "mode", "hard");
    if (b->clamp) {
        jsonw_kbool(w, "clamp", true);
    }
    if (b->allowance != NULL) {
        jsonw_kstr(w, "allowance", b->allowance);
    }
}

void new_budget_report(const char *name, const struct new_budget *b)
{
    terminal_printf("budget %s: created, %.*s %.*s, hard\n", name, SLICE_FMT(b->limit),
                    SLICE_FMT(b->unit));
}

#include "client/main/command.h"

#include <string.h>

#include "base/check.h"
#include "base/spec/spec.h"
#include "client/cmd/cmd.h"
#include "client/cmd/cmd_quota.h"
#include "client/import/cmd_import.h"
#include "client/main/cmd_help.h"

const struct command command_all[] = {
#include "client/main/commands_admin.def"
#include "client/main/commands_config.def"
#include "client/main/commands_usage.def"
};
const size_t command_count = ARRAY_LEN(command_all);

const struct command_flag command_global_flags[] = {
    {OPT_ENDPOINT, "URL",
     "Admin address of a node. Repeat it to fail over to the next node when one is down. Default: "
     "the URLs in QUORATE_ENDPOINT, separated by spaces. If no cluster or token is named: the "
     "running cluster of script/server in this directory, or of quorated --dev."},
    {OPT_TOKEN_FILE, "FILE", "File that holds the admin token. Default: QUORATE_TOKEN_FILE."},
    {OPT_CACERT, "FILE", "CA certificate for verifying the nodes. Default: QUORATE_CACERT."},
    {OPT_PROXY, "URL",
     "Proxy for all connections, including imports. The http_proxy variable is ignored."},
    {OPT_OUTPUT, "FORMAT",
     "Output format: table (default), wide, json or yaml; csv or excel for reports; markdown with "
     "--replay. Confirmations are always plain text."},
    {OPT_NO_PREVIEW, "",
     "Do not check whom a change refuses. That check replays the newest requests after the change, "
     "for at most a second. QUORATE_NO_PREVIEW=1 does the same."},
    {OPT_HELP, "", "Show the help for a command. Short form: -h."},
    {0},
};

const char *command_group_title(enum command_group group)
{
    static const char *const titles[] = {
#define X(id, title) title,
        COMMAND_GROUPS(X)
#undef X
    };

    return titles[group];
}

struct slice command_noun(const struct command *c)
{
    return slice_of(c->words, strcspn(c->words, " "));
}

static bool command_flags_have(const struct command_flag *flags, enum args_option option)
{
    while (flags->description != NULL && flags->option != option) {
        flags++;
    }
    return flags->description != NULL;
}

bool command_is_global(enum args_option option)
{
    return command_flags_have(command_global_flags, option);
}

bool command_accepts(const struct command *c, enum args_option option)
{
    return command_flags_have(c->flags, option) || command_is_global(option);
}

/* Returns how many of @words name @c, or 0 if they name another command. */
static unsigned command_match(const struct command *c, const char *const *words, unsigned n_words)
{
    struct slice rest = slice_str(c->words);
    unsigned n = 0;

    while (rest.n > 0) {
        if (n == n_words || !slice_eq(scan_word(&rest), slice_str(words[n]))) {
            return 0;
        }
        n++;
    }
    return n;
}

const struct command *command_find(const char *const *words, unsigned n_words, unsigned *ret_n)
{
    const struct command *found = NULL;

    *ret_n = 0;
    for (size_t i = 0; i < command_count; i++) {
        unsigned n = command_match(&command_all[i], words, n_words);
        if (n > *ret_n) {
            found = &command_all[i];
            *ret_n = n;
        }
    }
    return found;
}

bool command_has_subcommands(struct slice word)
{
    for (size_t i = 0; i < command_count; i++) {
        const struct command *c = &command_all[i];
        if (slice_eq(command_noun(c), word) && c->words[word.n] != 0) {
            return true;
        }
    }
    return field_is_word(kind_names(), word);
}

int command_check(const struct command *c, const struct args *a, struct errmsg *err)
{
    if (a->n_words < c->args_min) {
        errmsg_set(err, "'%s' is missing an argument", c->words);
        return Q_EINVAL;
    }
    if (a->n_words > c->args_max) {
        errmsg_set(err, "unexpected argument '%s' for '%s'", a->words[c->args_max], c->words);
        return Q_EINVAL;
    }
    if (a->output == OUTPUT_CSV && strcmp(a->value[OPT_OUTPUT], "html") == 0 &&
        strcmp(c->words, "statement") != 0) {
        errmsg_set(err, "-o html is only available for 'statement'");
        return Q_EINVAL;
    }
    if (a->is_markdown && a->value[OPT_REPLAY] == NULL) {
        errmsg_set(err, "-o markdown is only available with --replay");
        return Q_EINVAL;
    }
    if (a->output == OUTPUT_CSV && !c->has_csv) {
        errmsg_set(err, "-o %s is only available for reports and exports, such as 'usage'",
                   a->value[OPT_OUTPUT]);
        return Q_EINVAL;
    }
    if (a->output == OUTPUT_CSV && strcmp(a->value[OPT_OUTPUT], "focus") == 0 &&
        strcmp(c->words, "usage") != 0) {
        errmsg_set(err, "-o focus is only available for 'usage'");
        return Q_EINVAL;
    }
    for (enum args_option o = 0; o < OPT_COUNT_; o++) {
        if (a->value[o] != NULL && !command_accepts(c, o)) {
            errmsg_set(err, "this command does not accept %s", args_option_name(o));
            return Q_EINVAL;
        }
    }
    return 0;
}

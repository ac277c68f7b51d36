#include "client/run/rerun.h"

#include <string.h>

#include "base/check.h"
#include "base/wording/cure.h"
#include "client/run/process.h"

#define RERUN_START            " " CURE_RUNNER " can run: `"
#define RERUN_SECRET_BYTES_MIN 8

/* Whether the shell has expanded a secret into @word. The bill often ends up in a log. */
static bool rerun_has_secret(const char *word)
{
    static const char *const signs[] = {"KEY=", "TOKEN=", "SECRET=", "PASSWORD="};
    const char *url = strstr(word, "://");

    if (url != NULL && strchr(url, '@') != NULL) {
        return true;
    }
    for (size_t i = 0; i < ARRAY_LEN(signs); i++) {
        if (strstr(word, signs[i]) != NULL) {
            return true;
        }
        for (char **variable = environ; *variable != NULL; variable++) {
            const char *sign = strstr(*variable, signs[i]);
            const char *value = sign != NULL ? sign + strlen(signs[i]) : "";
            if (strlen(value) >= RERUN_SECRET_BYTES_MIN && strstr(word, value) != NULL) {
                return true;
            }
        }
    }
    return false;
}

/* Adds the flags that @command does not replace. */
static const char *rerun_add_flags(const char *command, const struct args *args, struct arena *a)
{
    const char *all = command;

    for (enum args_option o = 0; o < OPT_COUNT_; o++) {
        const char *flag = arena_printf(a, " %s ", args_option_name(o));
        const bool is_replaced =
            strstr(command, o == OPT_HOSTED_TOOLS ? " --allowance " : flag) != NULL;
        /* The token file comes from the environment, and a run does not use it. */
        if (args->value[o] != NULL && args_option_takes_value(o) && !is_replaced &&
            o != OPT_TOKEN_FILE) {
            all = arena_printf(a, "%s%s%s", all, flag, cure_quote(a, slice_str(args->value[o])));
        }
    }
    return all;
}

/* A refusal can quote a provider or a client, whose text must not become a command. */
static bool rerun_is_own(struct slice command)
{
    for (const char *c = command.p; c < command.p + command.n; c++) {
        if (strchr("*' ", *c) == NULL && !cure_is_plain(slice_of(c, 1))) {
            return false;
        }
    }
    return slice_starts(command, SLICE("quoratectl run --budget ")) &&
           slice_search(command, SLICE(" -- ")) >= command.n;
}

void rerun_complete(struct bill *b, const struct args *args, struct arena *a)
{
    char *message = b->refusal.message, *start = strstr(message, RERUN_START);
    const char *end = start != NULL ? strstr(start, CURE_PROGRAM "`") : NULL, *head, *whole, *cure;

    /* A subagent's refusal is about that one's amount. */
    if (end == NULL || (b->n > 1 && strstr(message, b->lines[0].id) == NULL)) {
        return;
    }
    head = start + strlen(RERUN_START);
    head = arena_strdup(a, slice_of(head, (size_t)(end - head)));
    if (!rerun_is_own(slice_str(head))) {
        return;
    }
    head = rerun_add_flags(head, args, a);
    if (rerun_has_secret(head)) {
        return;
    }
    whole = arena_printf(a, "%s --", head);
    for (char **word = args->program; *word != NULL && strlen(whole) < sizeof b->refusal.message;
         word++) {
        whole = arena_printf(a, "%s %s", whole, cure_quote(a, slice_str(*word)));
    }
    cure = cure_sentence(a, "You", rerun_has_secret(whole) ? NULL : whole);
    if (cure[0] == 0) {
        cure = cure_sentence(a, "You", arena_printf(a, "%s" CURE_PROGRAM, head));
    }
    /* This also removes the top-up, for which it is too late. */
    if ((size_t)(start - message) + strlen(cure) < sizeof b->refusal.message) {
        memcpy(start, cure, strlen(cure) + 1);
    }
}

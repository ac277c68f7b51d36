#include "client/main/help.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/spec/spec.h"
#include "client/main/grammar.h"
#include "client/output.h"
#include "client/suggest.h"
#include "client/terminal.h"
#include "client/update/flag.h"

#define HELP_SUMMARY_COLUMN 21
#define HELP_FLAG_COLUMN    24
#define HELP_INTRODUCTION                                                         \
    "quoratectl manages a Quorate cluster through the admin API of any node.\n\n" \
    "Usage:\n  quoratectl COMMAND [arguments] [flags]\n"

const char *const help_exit_codes[CLI_UNREACHABLE + 1] = {
    [CLI_OK] = "Success.",
    [CLI_REFUSED] = "The node rejected the request, a file is invalid, or a check failed.",
    [CLI_USAGE] = "The command line is invalid, or the token file cannot be read.",
    [CLI_UNREACHABLE] = "No node responded, the cluster has no quorum, or the outcome is unknown.",
};

/* --- help text --- */

void help_add_wrapped(struct buf *out, const char *text, size_t column, size_t indent, size_t width)
{
    struct slice rest = slice_str(text);

    for (bool first = true; rest.n > 0; first = false) {
        struct slice word = scan_word(&rest);
        if (!first && column + 1 + word.n > width) {
            buf_printf(out, "\n%*s", (int)indent, "");
            column = indent;
        } else if (!first) {
            buf_add_u8(out, ' ');
            column++;
        }
        buf_add_slice(out, word);
        column += word.n;
    }
    buf_add_u8(out, '\n');
}

void help_add_usage(struct buf *out, const struct command *c)
{
    buf_printf(out, "quoratectl %s%s%s [flags]", c->words, c->usage[0] != 0 ? " " : "", c->usage);
}

void help_add_flag_name(struct buf *out, const struct command_flag *f)
{
    buf_printf(out, "%s%s%s", args_option_name(f->option), f->value[0] != 0 ? " " : "", f->value);
}

static void help_add_flags(struct buf *out, const char *title, const struct command_flag *flags)
{
    if (flags->description != NULL) {
        buf_printf(out, "\n%s:\n", title);
    }
    for (const struct command_flag *f = flags; f->description != NULL; f++) {
        size_t start = out->n, column;
        buf_add_str(out, "  ");
        help_add_flag_name(out, f);
        column = out->n - start;
        if (column + 2 > HELP_FLAG_COLUMN) {
            buf_add_u8(out, '\n');
            column = 0;
        }
        buf_printf(out, "%*s", (int)(HELP_FLAG_COLUMN - column), "");
        help_add_wrapped(out, f->description, HELP_FLAG_COLUMN, HELP_FLAG_COLUMN, HELP_COLUMNS);
    }
}

static void help_add_summary(struct buf *out, const struct command *c)
{
    buf_printf(out, "  %-*s%s\n", HELP_SUMMARY_COLUMN - 2, c->words, c->summary);
}

static void help_add_kinds(struct buf *out)
{
    buf_add_str(out,
                "\nResource kinds, each with 'quoratectl KIND list|get|create|update|delete':\n  ");
    help_add_wrapped(out, kind_names(), 2, 2, HELP_COLUMNS);
}

void help_add_overview(struct buf *out)
{
    buf_add_str(out, HELP_INTRODUCTION);
    for (int group = 0; group < COMMAND_GROUP_N_; group++) {
        buf_printf(out, "\n%s:\n", command_group_title((enum command_group)group));
        for (size_t i = 0; i < command_count; i++) {
            if ((int)command_all[i].group == group) {
                help_add_summary(out, &command_all[i]);
            }
        }
    }
    help_add_kinds(out);
    help_add_flags(out, "Global flags", command_global_flags);
    buf_add_str(out, "\nExit codes:\n");
    for (size_t code = 0; code < ARRAY_LEN(help_exit_codes); code++) {
        buf_printf(out, "  %zu  %s\n", code, help_exit_codes[code]);
    }
    buf_add_str(out, "\nRun 'quoratectl COMMAND --help' for a command's flags and examples.\n");
}

/* Without arguments, only the commands that a new user needs are shown, in their usual order. */
static void help_add_first_steps(struct buf *out)
{
    static const char *const first[] = {
        "provider add", "models",  "team create", "key create", "budget create", "budget status",
        "run",          "connect", "usage",       "requests",   "set",           "doctor"};

    buf_add_str(out, HELP_INTRODUCTION "\nCommon commands:\n");
    for (size_t k = 0; k < ARRAY_LEN(first); k++) {
        for (size_t i = 0; i < command_count; i++) {
            if (strcmp(command_all[i].words, first[k]) == 0) {
                help_add_summary(out, &command_all[i]);
            }
        }
    }
    buf_add_str(
        out,
        "\nRun 'quoratectl --help' for all commands, and 'quoratectl COMMAND --help' for one.\n");
}

static void help_add_subcommands(struct buf *out, struct slice noun)
{
    buf_add_str(out, "\nSubcommands:\n");
    for (size_t i = 0; i < command_count; i++) {
        const struct command *c = &command_all[i];
        if (slice_eq(command_noun(c), noun) && c->words[noun.n] != 0) {
            help_add_summary(out, c);
        }
    }
    if (field_is_word(kind_names(), noun)) {
        buf_printf(out, "  %.*s list|get|create|update|delete, as for every kind\n",
                   SLICE_FMT(noun));
    }
}

static void help_add_fields(struct buf *out, enum kind kind)
{
    struct buf names;

    buf_init(&names, OUTPUT_BYTES_MAX);
    flag_add_names(kind, &names);
    buf_add_u8(&names, 0);
    buf_printf(out, "\nFields as flags (see 'quoratectl explain %s'):\n  ", kind_name(kind));
    help_add_wrapped(out, names.p, 2, 2, HELP_COLUMNS);
    buf_deinit(&names);
}

static void help_add_example(struct buf *out, const struct command_example *e)
{
    buf_printf(out, "  # %s\n  quoratectl %s\n", e->purpose, e->line);
}

void help_add_command(struct buf *out, const struct command *c)
{
    buf_printf(out, "%s.\n\n", c->summary);
    help_add_wrapped(out, c->description, 0, 0, HELP_COLUMNS);
    buf_add_str(out, "\nUsage:\n  ");
    help_add_usage(out, c);
    buf_add_u8(out, '\n');
    if (command_has_subcommands(slice_str(c->words))) {
        help_add_subcommands(out, slice_str(c->words));
    }
    if (c->takes_kind) {
        help_add_kinds(out);
    }
    help_add_flags(out, "Flags", c->flags);
    buf_add_str(out, "\nExamples:");
    for (const struct command_example *e = c->examples; e->purpose != NULL; e++) {
        buf_add_u8(out, '\n');
        help_add_example(out, e);
    }
    buf_add_str(out, "\nGlobal flags (see 'quoratectl --help'):\n");
    for (const struct command_flag *f = command_global_flags; f->description != NULL; f++) {
        buf_add_str(out, "  ");
        help_add_flag_name(out, f);
    }
    buf_add_u8(out, '\n');
}

static void help_add_noun(struct buf *out, const char *noun)
{
    buf_printf(out, "Usage:\n  quoratectl %s SUBCOMMAND [arguments] [flags]\n", noun);
    help_add_subcommands(out, slice_str(noun));
    for (size_t i = 0, n = 0; i < command_count; i++) {
        if (slice_eq(command_noun(&command_all[i]), slice_str(noun))) {
            buf_add_str(out, n++ == 0 ? "\nExamples:\n" : "\n");
            help_add_example(out, &command_all[i].examples[0]);
        }
    }
    buf_printf(out, "\nRun 'quoratectl %s SUBCOMMAND --help' for its flags and more examples.\n",
               noun);
}

bool help_print(const struct args *a)
{
    unsigned n;
    const struct command *c = command_find(a->words, a->n_words, &n);
    struct buf out;
    enum kind kind;
    bool found;

    buf_init(&out, OUTPUT_BYTES_MAX);
    if (a->n_words == 0) {
        help_add_overview(&out);
    } else if (c != NULL) {
        help_add_command(&out, c);
    } else if (a->n_words == 1 && command_has_subcommands(slice_str(a->words[0]))) {
        help_add_noun(&out, a->words[0]);
    }
    if (grammar_field_kind(a->words, a->n_words, &kind)) {
        help_add_fields(&out, kind);
    }
    found = out.n > 0;
    output_flush(&out);
    buf_deinit(&out);
    return found;
}

/* --- mistakes --- */

/* Prints and frees @text. */
static int help_fail_with(struct buf *text)
{
    terminal_eprintf("%.*s", (int)text->n, text->p);
    buf_deinit(text);
    return CLI_USAGE;
}

/* Suggests a subcommand of @noun for @typed, and stores the whole command in the result. */
static struct suggest help_suggest_subcommand(struct slice noun, const char *typed)
{
    struct suggest verb = {.typed = slice_str(typed)}, whole = {0};

    for (size_t i = 0; i < command_count; i++) {
        const struct command *c = &command_all[i];
        if (slice_eq(command_noun(c), noun) && c->words[noun.n] != 0) {
            suggest_offer(&verb, slice_str(c->words + noun.n + 1));
        }
    }
    for (struct slice rest = SLICE(GRAMMAR_VERBS);
         rest.n > 0 && field_is_word(kind_names(), noun);) {
        suggest_offer(&verb, scan_word(&rest));
    }
    if (verb.best[0] != 0) {
        (void)snprintf(whole.best, sizeof whole.best, "%.*s %.24s", SLICE_FMT(noun), verb.best);
    }
    return whole;
}

static struct suggest help_suggest_command(const struct args *a)
{
    struct suggest noun = {.typed = slice_str(a->words[0])}, whole = {0};

    for (size_t i = 0; i < command_count; i++) {
        suggest_offer(&noun, command_noun(&command_all[i]));
    }
    suggest_offer_kinds(&noun);
    if (a->n_words > 1) {
        whole = help_suggest_subcommand(slice_str(noun.best), a->words[1]);
    }
    if (whole.best[0] != 0 || command_has_subcommands(noun.typed)) {
        return whole;
    }
    return noun;
}

int help_fail_command(const struct args *a)
{
    struct suggest s;
    struct buf text;

    buf_init(&text, OUTPUT_BYTES_MAX);
    if (a->n_words == 0) {
        help_add_first_steps(&text);
        return help_fail_with(&text);
    }
    s = help_suggest_command(a);
    if (!command_has_subcommands(slice_str(a->words[0]))) {
        (void)cli_fail(CLI_USAGE, "unknown command '%s'.%s", a->words[0], suggest_sentence(&s));
        buf_add_str(&text, "Run 'quoratectl --help' to list the commands.\n");
        return help_fail_with(&text);
    }
    if (a->n_words == 1) {
        (void)cli_fail(CLI_USAGE, "'%s' needs a subcommand.", a->words[0]);
    } else {
        (void)cli_fail(CLI_USAGE, "unknown subcommand '%s' for '%s'.%s", a->words[1], a->words[0],
                       suggest_sentence(&s));
    }
    help_add_subcommands(&text, slice_str(a->words[0]));
    return help_fail_with(&text);
}

bool help_is_mistyped_subcommand(const struct command *c, const struct args *a, unsigned n)
{
    return a->n_words > n && help_suggest_subcommand(slice_str(c->words), a->words[n]).best[0] != 0;
}

static void help_suggest_field(struct suggest *s, enum kind kind)
{
    struct buf names;

    buf_init(&names, OUTPUT_BYTES_MAX);
    flag_add_names(kind, &names);
    for (struct slice rest = buf_slice(&names); rest.n > 0;) {
        suggest_offer(s, scan_word(&rest));
    }
    buf_deinit(&names);
}

int help_fail_flag(const struct args *a)
{
    unsigned n;
    const struct command *c = command_find(a->words, a->n_words, &n);
    struct suggest s = {.typed = slice_of(a->unknown_flag, strcspn(a->unknown_flag, "="))};
    const bool has_kind = c != NULL && c->takes_kind && a->n_words > 1;
    enum kind kind;

    if (c == NULL && a->n_words > 0) {
        return help_fail_command(a);
    }
    if (has_kind && cli_kind(a->words[1]) == NULL) {
        return CLI_USAGE;
    }
    for (unsigned o = 0; o < OPT_COUNT_; o++) {
        if (c == NULL || command_accepts(c, (enum args_option)o)) {
            suggest_offer(&s, slice_str(args_option_name((enum args_option)o)));
        }
    }
    if (grammar_field_kind(a->words, a->n_words, &kind)) {
        help_suggest_field(&s, kind);
    }
    if (c == NULL) {
        suggest_offer(&s, SLICE("--version"));
    }
    return cli_fail(CLI_USAGE,
                    "unknown flag '%.*s'.%s\nRun 'quoratectl %s%s%s%s--help' to list the flags.",
                    SLICE_FMT(s.typed), suggest_sentence(&s), c != NULL ? c->words : "",
                    c != NULL ? " " : "", has_kind ? a->words[1] : "", has_kind ? " " : "");
}

int help_fail_usage(const struct command *c, const struct args *a, const char *problem)
{
    struct suggest s = {0};
    struct buf text;

    /* A flag of another command, such as --model for --models, may be a typo too. */
    for (unsigned o = 0; o < OPT_COUNT_ && s.best[0] == 0; o++) {
        if (a->value[o] == NULL || command_accepts(c, (enum args_option)o)) {
            continue;
        }
        s.typed = slice_str(args_option_name((enum args_option)o));
        for (const struct command_flag *f = c->flags; f->description != NULL; f++) {
            suggest_offer(&s, slice_str(args_option_name(f->option)));
        }
    }
    (void)cli_fail(CLI_USAGE, "%s.%s", problem, suggest_sentence(&s));
    buf_init(&text, OUTPUT_BYTES_MAX);
    buf_add_str(&text, "Usage: ");
    help_add_usage(&text, c);
    buf_printf(&text, "\nRun 'quoratectl %s --help' for its flags and examples.\n", c->words);
    return help_fail_with(&text);
}

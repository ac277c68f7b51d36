#include "client/main/complete.h"

#include <stdio.h>
#include <string.h>

#include "base/spec/spec.h"
#include "base/text/split.h"
#include "client/explain.h"
#include "client/main/command.h"
#include "client/main/grammar.h"
#include "client/output.h"
#include "client/update/flag.h"

#define COMPLETE_WORDS_MAX 8

/* The command line before the word that is being typed. */
struct complete_line {
    const char *words[COMPLETE_WORDS_MAX]; /* Without options. */
    unsigned n;
    enum args_option open; /* Wants its value; OPT_COUNT_: none does. */
};

static void complete_read(struct complete_line *l, int n_words, char **words)
{
    const char *value;

    *l = (struct complete_line){.open = OPT_COUNT_};
    for (int i = 0; i < n_words; i++) {
        if (l->open != OPT_COUNT_) {
            l->open = OPT_COUNT_;
        } else if (words[i][0] == '-' && words[i][1] != 0) {
            enum args_option o = args_find(words[i], &value);
            l->open = o != OPT_COUNT_ && args_option_takes_value(o) && !value ? o : OPT_COUNT_;
        } else if (l->n < COMPLETE_WORDS_MAX) {
            l->words[l->n++] = words[i];
        }
    }
    grammar_rewrite(l->words, &l->n);
}

/* How many words of @c are there; *ret_next is the one after them, "" when all are. False: it is
 * another command. */
static bool complete_match(const struct complete_line *l, const struct command *c, unsigned *ret_n,
                           struct slice *ret_next)
{
    struct slice rest = slice_str(c->words);

    *ret_n = 0;
    *ret_next = scan_word(&rest);
    while (ret_next->n > 0 && *ret_n < l->n) {
        if (!slice_eq(*ret_next, slice_str(l->words[*ret_n]))) {
            return false;
        }
        (*ret_n)++;
        *ret_next = scan_word(&rest);
    }
    return true;
}

/* --- candidates --- */

static void complete_names(struct cli *cli, const char *kind, struct buf *out)
{
    yyjson_val *doc = NULL, *item, *items;
    size_t i, n;
    char path[64];

    (void)snprintf(path, sizeof path, "/admin/v1/%ss", kind);
    if (cli == NULL || cli_connect(cli) != CLI_OK || cli_list(cli, path, &doc, &items) != CLI_OK) {
        return;
    }
    yyjson_arr_foreach(items, i, n, item)
    {
        buf_printf(out, "%s\n", cli_text(item, "name", ""));
    }
}

/* "bash|zsh|fish" */
static void complete_words(struct slice words, char between, struct buf *out)
{
    while (words.n > 0) {
        const struct slice word = split_next(&words, between);
        buf_printf(out, "%.*s\n", SLICE_FMT(word));
    }
}

/* Returns the choices that the command on @l lists for its open flag, as "a|b", or NULL. */
static const char *complete_choices(const struct complete_line *l)
{
    unsigned n;
    const struct command *c = command_find(l->words, l->n, &n);

    for (size_t i = 0; c != NULL && c->flags[i].description != NULL; i++) {
        if (c->flags[i].option == l->open && strchr(c->flags[i].value, '|') != NULL) {
            return c->flags[i].value;
        }
    }
    return NULL;
}

static void complete_value(struct cli *cli, const struct complete_line *l, struct buf *out)
{
    enum args_option o = l->open;
    const char *choices = complete_choices(l);
    const char *name = args_option_name(o);
    enum kind kind;

    if (o == OPT_OUTPUT) {
        complete_words(SLICE("table wide json yaml csv excel focus markdown"), ' ', out);
    } else if (choices != NULL) {
        complete_words(slice_str(choices), '|', out);
    } else if (strncmp(name, "--", 2) == 0 && kind_parse(slice_str(name + 2), &kind) == 0) {
        complete_names(cli, kind_name(kind), out);
    }
}

/* An argument by its word in the usage: "KIND [NAME]". @before: the word in front of it. */
static void complete_argument(struct cli *cli, const struct command *c, unsigned at,
                              const char *before, struct slice begun, struct buf *out)
{
    struct slice rest = slice_str(c->usage), word = scan_word(&rest);
    enum kind kind;

    for (; at > 0; at--) {
        word = scan_word(&rest);
    }
    if (slice_starts(word, SLICE("["))) {
        word = slice_of(word.p + 1, word.n - 2);
    }
    if (slice_starts(word, SLICE("KIND[."))) {
        explain_add_paths(begun, out);
    } else if (slice_eq(word, SLICE("KIND"))) {
        complete_words(slice_str(kind_names()), ' ', out);
    } else if (slice_eq(word, SLICE("NAME")) || slice_eq(word, SLICE("ID"))) {
        if (kind_parse(slice_str(before), &kind) == 0 ||
            kind_parse(slice_of(c->words, strcspn(c->words, " ")), &kind) == 0) {
            complete_names(cli, kind_name(kind), out);
        }
    } else if (word.n > 0 && word.p[0] >= 'a' && word.p[0] <= 'z') {
        complete_words(word, '|', out);
    }
}

static void complete_options(const struct command *c, struct buf *out)
{
    for (unsigned o = 0; o < OPT_COUNT_; o++) {
        if (command_accepts(c, (enum args_option)o)) {
            buf_printf(out, "%s\n", args_option_name((enum args_option)o));
        }
    }
}

/* Offers what every kind has: its name, its verbs, and its fields as flags. */
static void complete_kinds(const struct complete_line *l, struct slice begun, struct buf *out)
{
    struct buf flags;
    enum kind kind;

    if (l->n == 0) {
        complete_words(slice_str(kind_names()), ' ', out);
    } else if (l->n == 1 && field_is_word(kind_names(), slice_str(l->words[0]))) {
        complete_words(SLICE(GRAMMAR_VERBS), ' ', out);
    } else if (slice_starts(begun, SLICE("-")) && grammar_field_kind(l->words, l->n, &kind)) {
        buf_init(&flags, OUTPUT_BYTES_MAX);
        flag_add_names(kind, &flags);
        complete_words(buf_slice(&flags), ' ', out);
        buf_deinit(&flags);
    }
}

/* --- all of it --- */

/* Keeps the lines of @all that go on what is @begun, each once. */
static void complete_filter(struct slice all, struct slice begun, struct buf *out)
{
    while (all.n > 0) {
        size_t n = slice_find(all, '\n');
        struct slice line = slice_of(all.p, n + 1), seen = buf_slice(out);
        size_t at = slice_search(seen, line);
        bool twice = at < seen.n && (at == 0 || seen.p[at - 1] == '\n');
        if (slice_starts(line, begun) && n > 0 && !twice) {
            buf_add_slice(out, line);
        }
        all = slice_of(all.p + n + 1, all.n - n - 1);
    }
}

void complete_add(struct cli *cli, int n_words, char **words, struct buf *out)
{
    struct slice begun = slice_str(n_words > 0 ? words[n_words - 1] : ""), next;
    struct complete_line l;
    struct buf all;
    bool is_help = n_words > 1 && strcmp(words[0], "help") == 0; /* Its arguments name a command. */
    unsigned n;

    buf_init(&all, OUTPUT_BYTES_MAX);
    complete_read(&l, n_words - 1 - is_help, words + is_help);
    for (size_t i = 0; l.open == OPT_COUNT_ && i < command_count; i++) {
        const struct command *c = &command_all[i];
        if (!complete_match(&l, c, &n, &next)) {
            continue;
        }
        if (next.n > 0) {
            buf_printf(&all, "%.*s\n", SLICE_FMT(next));
        } else if (slice_starts(begun, SLICE("-"))) {
            complete_options(c, &all);
        } else if (!is_help && l.n - n < c->args_max) {
            complete_argument(cli, c, l.n - n, l.n > 0 ? l.words[l.n - 1] : "", begun, &all);
        }
    }
    if (l.open != OPT_COUNT_) {
        complete_value(cli, &l, &all);
    } else {
        complete_kinds(&l, begun, &all);
    }
    complete_filter(buf_slice(&all), begun, out);
    buf_deinit(&all);
}

int complete_main(int n_words, char **words)
{
    struct cli cli = {0};
    struct buf *out = owned_buf(&cli, OUTPUT_BYTES_MAX);

    complete_add(&cli, n_words, words, out);
    output_flush(out);
    cli_deinit(&cli);
    return CLI_OK;
}

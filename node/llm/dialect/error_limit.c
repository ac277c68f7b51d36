#include "node/llm/dialect/error_limit.h"

#include <ctype.h>
#include <stdio.h>

#include "base/check.h"
#include "base/text/split.h"
#include "node/llm/dialect/error_policy.h"

#define LIMIT_TEXT_BYTES 1024
#define LIMIT_TRIES_MAX  10
#define LIMIT_HALVINGS   3  /* Later guesses take a quarter. */
#define LIMIT_VAGUE_MIN  64 /* The last guess after an error that may be about the prompt alone. */

/* In these lists, | separates alternatives and # is a number. */
static const char limit_windows[] =
    "context length is #|context length of #|context length is only #|context length (#|"
    "max_model_len=#|max_total_tokens=#|+ `max_new_tokens` must be <= #|"
    "> #, decrease input|model token limit: #|context window limit (#";
/* Recent vLLM stops counting at the first token too many, so its "at least" must not match. */
static const char limit_prompts[] =
    "request has # input|prompt contains # input|(# in the messages|(# in your prompt|"
    ": # tokens from the input|given: # `inputs`|context limit: # +|the input (# tokens";
static const char limit_totals[] = "you requested # tokens|requested about # tokens|(requested: #";
static const char limit_ceilings[] =
    "supports at most #|> #, which is the maximum|model limit of #|less than or equal to #|"
    "less than or equal to `#|[1, #]|`max_new_tokens` must be <= #";

static const char limit_names[] =
    "max_tokens|max_completion_tokens|max_output_tokens|max_new_tokens|maxtokens|maxoutputtokens|"
    "max tokens|maximum tokens|output tokens|output limit|the completion";
static const char limit_excess[] = "too large|too high|too big|exceed|at most|less than|above|"
                                   "not be greater|range|between|maximum|<=| > ";
static const char limit_prompt_alone[] =
    "prompt is too long|prompt too long|prompt length|prompt exceeds|input is too long|"
    "input exceeds|input length|input token|messages resulted in|available context size|"
    "tokens to keep|`inputs` must have|longer than";

/* Consumes a number, which may have thousands separators. Returns 0 if it is implausible. */
static int64_t limit_take_number(struct slice *s)
{
    int64_t n = 0;

    for (; s->n > 0 && n <= INT32_MAX; s->p++, s->n--) {
        if (isdigit((unsigned char)s->p[0])) {
            n = n * 10 + (s->p[0] - '0');
        } else if (s->p[0] != ',' || s->n < 2 || !isdigit((unsigned char)s->p[1])) {
            break;
        }
    }
    return n <= INT32_MAX ? n : 0;
}

/* Returns the number of the first of the @patterns that @text has, or 0. */
static int64_t limit_find(struct slice text, const char *patterns)
{
    for (struct slice all = slice_str(patterns); all.n > 0;) {
        struct slice after = split_next(&all, '|'), rest = text;
        const struct slice before = split_next(&after, '#');

        for (size_t at; (at = slice_search(rest, before)) < rest.n;) {
            int64_t n;
            rest = slice_of(rest.p + at + before.n, rest.n - at - before.n);
            n = limit_take_number(&rest);
            if (n > 0 && slice_starts(rest, after)) {
                return n;
            }
        }
    }
    return 0;
}

/* Some servers want the total to stay below their figure, and so refuse an exact fit. */
static int64_t limit_of_room(int64_t room, int64_t sent)
{
    return room > 0 && room <= sent ? room - (room == sent) : 0;
}

static struct error_limit limit_of_text(struct slice text, bool is_too_long, int64_t sent,
                                        unsigned tries)
{
    const int64_t prompt = limit_find(text, limit_prompts), total = limit_find(text, limit_totals);
    const int64_t rate = limit_find(text, "(tpm): limit #");
    struct error_limit l = {.window = limit_find(text, limit_windows)};

    if (l.window > 0 && (prompt > 0 || total > 0)) {
        l.next = limit_of_room(l.window - (total > 0 ? total - sent : prompt), sent);
    } else if (rate > 0) { /* Groq counts the whole limit against the tokens of one minute. */
        l.next = limit_of_room(sent + rate - limit_find(text, ", requested #"), sent);
    } else if (error_has_phrase(text, limit_names) &&
               (is_too_long || error_has_phrase(text, limit_excess))) {
        const int64_t most = l.window > 0 && l.window < sent ? l.window : sent;
        l.ceiling = l.window == 0 ? limit_of_room(limit_find(text, limit_ceilings), sent) : 0;
        l.next = l.ceiling > 0 ? l.ceiling : most / (tries < LIMIT_HALVINGS || most < 4 ? 2 : 4);
    } else if (is_too_long && !error_has_phrase(text, limit_prompt_alone)) {
        l.next = sent / 4 >= LIMIT_VAGUE_MIN ? sent / 4 : 0;
    }
    return l;
}

struct error_limit error_limit_read(const struct error_report *e, int64_t sent, unsigned tries)
{
    char text[LIMIT_TEXT_BYTES];
    struct error_limit l;

    ASSERT(sent > 0);
    if (tries >= LIMIT_TRIES_MAX || e->blames_content || e->message.n == 0) {
        return (struct error_limit){0};
    }
    (void)snprintf(text, sizeof text, "%.*s %.*s", SLICE_FMT(e->param), SLICE_FMT(e->message));
    for (char *p = text; *p != 0; p++) {
        *p = (char)tolower((unsigned char)*p);
    }
    l = limit_of_text(error_before_echo(slice_str(text)), e->cause == ERROR_TOO_LONG, sent, tries);
    ASSERT(l.next >= 0 && l.next < sent);
    return l;
}

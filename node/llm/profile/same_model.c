/* Hosts decorate the maker's name for a model, as in anthropic/claude-sonnet-4.5,
 * us.anthropic.claude-sonnet-4-5-20250929-v1:0 and claude-sonnet-4-5@20250929. Without the path,
 * the region, the maker and the host's revision, a stem and perhaps a date remain. */
#include "node/llm/profile/same_model.h"

#include <ctype.h>
#include <fnmatch.h>

#include "node/llm/dialect/dialect.h"

#define DIGIT "[0-9]"

struct same_name {
    char stem[CHAT_MODEL_BYTES_MAX + 1], date[sizeof "20250929"];
};

/* Removes the last @n bytes of @name if they match @pattern, and returns them, or else "". */
static const char *same_cut(char *name, size_t n, const char *pattern)
{
    const size_t all = strlen(name);

    if (all <= n || fnmatch(pattern, name + all - n, 0) != 0) {
        return "";
    }
    name[all - n] = '\0';
    return name + all - n + 1;
}

static struct same_name same_name_of(struct slice model)
{
    struct same_name name = {.stem = ""};
    size_t from = 0, n = 0;
    bool is_word = true;
    const char *date;

    for (size_t i = 0; i < model.n; i++) {
        const char c = model.p[i];

        is_word = c == '/' || (is_word && !isdigit((unsigned char)c));
        from = c == '/' || (c == '.' && is_word) ? i + 1 : from;
    }
    for (size_t i = from; i < model.n && n < CHAT_MODEL_BYTES_MAX; i++) {
        const char c = model.p[i];

        name.stem[n++] = c == '.' || c == '_' || c == '@' ? '-' : (char)tolower((unsigned char)c);
    }
    (void)same_cut(name.stem, sizeof "-v1:0" - 1, "-v" DIGIT ":" DIGIT);
    (void)same_cut(name.stem, sizeof "-1:0" - 1, "-" DIGIT ":" DIGIT);
    (void)same_cut(name.stem, sizeof "-latest" - 1, "-latest");
    date = same_cut(name.stem, sizeof "-20250929" - 1, "-20" DIGIT DIGIT DIGIT DIGIT DIGIT DIGIT);
    if (*date == '\0') {
        date = same_cut(name.stem, sizeof "-2025-09-29" - 1,
                        "-20" DIGIT DIGIT "-" DIGIT DIGIT "-" DIGIT DIGIT);
    }
    for (n = 0; *date != '\0'; date++) {
        name.date[n] = *date;
        n += *date != '-';
    }
    return name;
}

bool same_model_names(struct slice a, struct slice b)
{
    const struct same_name x = same_name_of(a), y = same_name_of(b);

    return slice_eq(a, b) ||
           (x.stem[0] != '\0' && strcmp(x.stem, y.stem) == 0 &&
            (x.date[0] == '\0' || y.date[0] == '\0' || strcmp(x.date, y.date) == 0));
}

/* yyjson stores a document's values in one array, so one byte per value records what was read. */
#include "node/llm/translate/core/take.h"

#include <stdio.h>
#include <string.h>

#include "base/body/body.h"
#include "base/check.h"
#include "base/jsonw.h"

#define TAKE_PATH_BYTES 160
#define TAKE_KEY_MAX    64

/* --- reading --- */

yyjson_val *take_snake_case(yyjson_val *obj, struct slice key)
{
    char other[TAKE_KEY_MAX];
    size_t n = 0;

    for (const char *p = key.p; p < key.p + key.n && n + 2 < sizeof other; p++) {
        bool upper = *p >= 'A' && *p <= 'Z';
        if (upper) {
            other[n++] = '_';
        }
        other[n++] = (char)(upper ? *p - 'A' + 'a' : *p);
    }
    return yyjson_obj_getn(obj, other, n);
}

int64_t take_count(struct conv *c, yyjson_val *obj, const char *key)
{
    yyjson_val *v = take_peek(c, obj, key);

    return conv_count(v) >= 0 ? conv_count(take_value(c, v)) : -1;
}

bool take_word(struct conv *c, yyjson_val *obj, const char *key, const char *word)
{
    yyjson_val *v = take_peek(c, obj, key);

    return yyjson_equals_str(v, word) && take_value(c, v) != NULL;
}

bool take_bool(struct conv *c, yyjson_val *obj, const char *key, bool value)
{
    yyjson_val *v = take_peek(c, obj, key);

    return yyjson_is_bool(v) && yyjson_is_true(v) == value && take_value(c, v) != NULL;
}

bool take_text(struct conv *c, struct conv_part *p, yyjson_val *v)
{
    if (!yyjson_is_str(v)) {
        return false;
    }
    p->text = json_slice(take_value(c, v));
    if (c->origin != NULL) {
        origin_set(c, p, v);
    }
    return true;
}

int take_members(struct conv *c, yyjson_val *obj, const struct take_member *rows, size_t n)
{
    int rv = 0;

    for (size_t i = 0; i < n && rv == 0; i++) {
        yyjson_val *v = take_peek(c, obj, rows[i].name);
        if (v == NULL) {
            continue;
        }
        if (c->origin == NULL) {
            rv = rows[i].read(c, v);
        } else if (origin_needs(c, rows[i].name) && rows[i].read(c, v) != 0) {
            origin_forget_error(c);
        }
    }
    return rv;
}

/* --- what is left --- */

#define UNENFORCED "it cannot enforce this safety setting"
#define UNGUIDED   "it cannot constrain its output this way; ask for a JSON Schema instead"

/* Members that are refused instead of reported. Names are in lower case and without underscores,
 * to match both spellings. */
static const struct take_rule {
    const char *name, *why;
    bool safety; /* It is refused at any depth, and on a lenient route too. */
} take_rules[] = {
    {"safetysettings", UNENFORCED, true},
    {"guardrailconfig", UNENFORCED, true},
    {"amazon-bedrock-guardrailconfig", UNENFORCED, true},
    {"modelarmorconfig", UNENFORCED, true},
    {"moderation", UNENFORCED, true},
    {"safeprompt", UNENFORCED, true},
    {"blockingconfidence", UNENFORCED, true},
    {"alloweddomains", UNENFORCED, true},
    {"blockeddomains", UNENFORCED, true},
    {"excludedomains", UNENFORCED, true},
    {"searchdomainfilter", UNENFORCED, true},
    {"inferencegeo", "it cannot keep the request in that region", true},
    {"mcpservers", "it cannot connect to MCP servers", false},
    {"container", "it cannot use another provider's container", false},
    {"datasources", "it cannot search another provider's data sources", false},
    {"continuationtoken", "it cannot continue another provider's response", false},
    {"guidedjson", UNGUIDED, false},
    {"guidedregex", UNGUIDED, false},
    {"guidedchoice", UNGUIDED, false},
    {"guidedgrammar", UNGUIDED, false},
    {"structuredoutputs", UNGUIDED, false},
};

static const struct take_rule *take_rule_of(struct slice key)
{
    char name[TAKE_KEY_MAX];
    size_t n = 0;

    for (size_t i = 0; i < key.n && n < sizeof name; i++) {
        if (key.p[i] != '_') {
            name[n++] = key.p[i];
        }
    }
    for (size_t i = 0; i < ARRAY_LEN(take_rules); i++) {
        if (slice_ieq(slice_of(name, n), slice_str(take_rules[i].name))) {
            return &take_rules[i];
        }
    }
    return NULL;
}

/* The way from the root to a value. The path is spelled out only for a value that is left. */
struct take_step {
    const struct take_step *parent;
    yyjson_val *key; /* NULL for an element of a list. */
};

/* Indexes are left out, so that a member of every message is reported once: "messages[].name". */
static size_t take_path(const struct take_step *s, char out[TAKE_PATH_BYTES])
{
    size_t n = s->parent != NULL ? take_path(s->parent, out) : 0;
    struct slice key = json_slice(s->key);

    if (key.n > TAKE_KEY_MAX || slice_find(key, 0) < key.n) {
        key = SLICE("other");
    }
    (void)snprintf(out + n, TAKE_PATH_BYTES - n, "%s%.*s",
                   s->key == NULL ? "[]"
                   : n > 0        ? "."
                                  : "",
                   SLICE_FMT(key));
    return n + strlen(out + n);
}

static int take_left(struct conv *c, const struct take_step *s, yyjson_val *v)
{
    const struct take_rule *rule = yyjson_is_false(v) ? NULL : take_rule_of(json_slice(s->key));
    char path[TAKE_PATH_BYTES];

    (void)take_path(s, path);
    if (rule != NULL && rule->safety) {
        return conv_refuse_always(c, path, rule->why);
    }
    if (rule != NULL && s->parent == NULL) {
        return conv_refuse(c, path, rule->why);
    }
    conv_ignore(c, path);
    return 0;
}

/* A list counts as opened once a reader has looked at one of its elements. */
static inline bool take_is_opened(const struct conv *c, yyjson_val *v)
{
    yyjson_val *one;
    size_t i, n;

    yyjson_arr_foreach(v, i, n, one)
    {
        if (*take_mark(c, one) != TAKE_UNREAD) {
            return true;
        }
    }
    return *take_mark(c, v) == TAKE_OPENED;
}

static inline bool take_is_done(const struct conv *c, yyjson_val *v)
{
    return *take_mark(c, v) == TAKE_CONSUMED || yyjson_is_null(v) ||
           (yyjson_is_arr(v) && yyjson_arr_size(v) == 0);
}

/* JSON_DEPTH_MAX bounds the recursion. */
static int take_rest(struct conv *c, const struct take_step *at, yyjson_val *v)
{
    struct take_step step = {.parent = at};
    yyjson_val *child;
    size_t i, n;
    int rv = 0;

    if (at != NULL && !take_is_opened(c, v)) {
        return take_left(c, at, v);
    }
    yyjson_obj_foreach(v, i, n, step.key, child)
    {
        rv = rv != 0 || take_is_done(c, child) ? rv : take_rest(c, &step, child);
    }
    yyjson_arr_foreach(v, i, n, child)
    {
        rv = rv != 0 || take_is_done(c, child) ? rv : take_rest(c, &step, child);
    }
    return rv;
}

int take_request(struct conv *c, yyjson_val *request, int (*read)(struct conv *c, yyjson_val *v))
{
    int rv;

    c->request = request;
    c->n_marks = (size_t)(unsafe_yyjson_get_next(request) - request);
    c->marks = arena_zalloc(c->arena, c->n_marks);
    rv = read(c, request);
    if (c->origin != NULL) {
        origin_end_reading(c);
        return rv;
    }
    return rv != 0 || take_is_done(c, request) ? rv : take_rest(c, NULL, request);
}

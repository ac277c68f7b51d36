/* Prompts that the cluster keeps. A change of the text makes the next version; versions never
 * change. Labels name versions. */
#ifndef BASE_SPEC_PROMPT_H_
#define BASE_SPEC_PROMPT_H_

#include <stdlib.h>

#include "base/spec/field.h"

#define PROMPT_NAMES_MAX 64 /* Labels, and other names, of one. */
#define PROMPT_KEEP_MAX  1000

struct spec_prompt_text { /* A version. */
    int64_t no;
    struct slice model, params, messages; /* An object and a list as JSON; "" none. */
    struct slice config, note;            /* Of clients: an object as JSON; a sentence. */
    bool chat;                            /* Also with one message of the user alone. */
};
struct spec_prompt_label {
    struct slice name;
    int64_t no;
};
struct spec_prompt {
    struct spec_prompt_text newest, *older;
    size_t n_older;
    struct spec_prompt_label *labels;
    size_t n_labels;
    struct slice *aliases, *tags;
    size_t n_aliases, n_tags;
    struct slice team; /* "": it is everybody's. */
    int64_t keep;
};

/* "3", "production", "latest"; "": production, else the newest. NULL: there is none. */
const struct spec_prompt_text *prompt_version(const struct spec_prompt *p, struct slice which);

/* {{name}}, perhaps with spaces inside. */
struct prompt_slot {
    size_t from, to;
    struct slice name;
};
/* The next one from @at on. */
bool prompt_slot(struct slice text, size_t at, struct prompt_slot *ret);
/* {{#each}} and the like: other programs run it, and here it would be sent as it stands. */
bool prompt_has_code(struct slice text);
/* Returns the name of {"type": "placeholder", "name": ...}, which stands for a list of messages, or
 * "" for any other @message. */
struct slice prompt_placeholder(yyjson_val *message);
/* A name, and no number. */
bool prompt_label_ok(struct slice name);

#ifdef SPEC_TABLES
static bool prompt_is_plain(yyjson_val *v)
{
    yyjson_val *key, *item;
    bool plain = !yyjson_is_str(v) || !prompt_has_code(json_slice(v));
    size_t i, n;

    if (yyjson_is_obj(v)) {
        yyjson_obj_foreach(v, i, n, key, item)
        {
            plain = plain && prompt_is_plain(item);
        }
    }
    if (yyjson_is_arr(v)) {
        yyjson_arr_foreach(v, i, n, item)
        {
            plain = plain && prompt_is_plain(item);
        }
    }
    return plain;
}

static void prompt_check_messages(struct field_reader *r, const struct field_at *at, yyjson_val *v)
{
    yyjson_val *message;
    size_t i, n;

    yyjson_arr_foreach(v, i, n, message)
    {
        struct field_at here = {at, NULL, i};
        if (json_slice(yyjson_obj_get(message, "role")).n + prompt_placeholder(message).n == 0) {
            field_fail(
                r, &here,
                "expected an object with role and content, or with type placeholder and a name");
        } else if (!prompt_is_plain(message)) {
            field_fail(r, &here,
                       "only {{name}} variables are supported: no conditions, loops or {{{name}}}");
        }
    }
}

static void prompt_read_json(struct field_reader *r, const struct field_at *at,
                             const struct field *f, yyjson_val *v, void *to)
{
    struct slice *text = (void *)((char *)to + f->at);
    bool list = f->type == FIELD_LIST;
    size_t n = 0;
    char *json;

    if (list ? yyjson_arr_size(v) == 0 : !yyjson_is_obj(v)) {
        field_refuse(r, at, f, v);
        return;
    }
    if (list) {
        prompt_check_messages(r, at, v);
    }
    json = yyjson_val_write(v, 0, &n);
    *text = json != NULL ? arena_slice(r->arena, slice_of(json, n)) : *text;
    free(json);
}

static const struct field prompt_message = {"", FIELD_MAP, .values = "a message"};

#define PROMPT_ROWS(type, member)                                                                  \
    {"model",      FIELD_TEXT,                                                                     \
     FIELD_FILLED, FIELD_AT(type, member model),                                                   \
     256,          .doc = "The route or provider/model to call. A request may override it."},      \
        {"params",                                                                                 \
         FIELD_MAP,                                                                                \
         FIELD_VERBATIM,                                                                           \
         .read = prompt_read_json,                                                                 \
         FIELD_AT(type, member params),                                                            \
         .values = "an object of fields of a request",                                             \
         .doc = "Default request parameters in the chat completions format, such as temperature. " \
                "A request may override them."},                                                   \
        {"messages",                                                                               \
         FIELD_LIST,                                                                               \
         FIELD_VERBATIM,                                                                           \
         .read = prompt_read_json,                                                                 \
         FIELD_AT(type, member messages),                                                          \
         .item = &prompt_message,                                                                  \
         .values = "a list of messages, with role and content",                                    \
         .doc = "The template: messages in the chat completions format that start the request. "   \
                "{{name}} is replaced by the request's variable, and {type: placeholder, name: "   \
                "history} by the messages in one."},                                               \
        {"config",                                                                                 \
         FIELD_MAP,                                                                                \
         FIELD_VERBATIM,                                                                           \
         .read = prompt_read_json,                                                                 \
         FIELD_AT(type, member config),                                                            \
         .values = "an object",                                                                    \
         .doc =                                                                                    \
             "Settings that clients store with the prompt. They are never sent to a provider."},   \
        {"note",       FIELD_TEXT,                                                                 \
         FIELD_FILLED, FIELD_AT(type, member note),                                                \
         512,          .doc = "A note on what changed in this version (commit message)."},         \
        {"chat", FIELD_BOOL, FIELD_AT(type, member chat), .otherwise = "false",                    \
         .doc = "Returns the prompt to SDKs as a chat prompt rather than a text prompt, even "     \
                "if it has only one message."}

static const struct field prompt_text_rows[] = {PROMPT_ROWS(spec_prompt_text, )};
static const struct field_table prompt_text_table = {.doc = "A version of a prompt.",
                                                     FIELD_ROWS(prompt_text_rows)};

static void prompt_read_versions(struct field_reader *r, const struct field_at *at,
                                 const struct field *f, yyjson_val *v, void *to)
{
    struct spec_prompt *p = to;
    yyjson_val *key, *value;
    size_t i, n;

    if (!yyjson_is_obj(v)) {
        field_refuse(r, at, f, v);
        return;
    }
    p->older = arena_zalloc(r->arena, (yyjson_obj_size(v) + 1) * sizeof *p->older);
    yyjson_obj_foreach(v, i, n, key, value)
    {
        struct field_at here = {at, yyjson_get_str(key), 0};
        uint64_t no;
        if (scan_u64(json_slice(key), INT64_MAX, &no) != 0 || no == 0) {
            field_fail(r, at, "expected version numbers as keys");
            return;
        }
        field_read(r, &here, &prompt_text_table, value, &p->older[p->n_older]);
        p->older[p->n_older++].no = (int64_t)no;
    }
}

static void prompt_read_labels(struct field_reader *r, const struct field_at *at,
                               const struct field *f, yyjson_val *v, void *to)
{
    struct spec_prompt *p = to;
    yyjson_val *key, *value;
    size_t i, n;

    if (!yyjson_is_obj(v) || yyjson_obj_size(v) > PROMPT_NAMES_MAX) {
        field_refuse(r, at, f, v);
        return;
    }
    p->labels = arena_zalloc(r->arena, (yyjson_obj_size(v) + 1) * sizeof *p->labels);
    yyjson_obj_foreach(v, i, n, key, value)
    {
        struct field_at here = {at, yyjson_get_str(key), 0};
        uint64_t no;
        if (!prompt_label_ok(json_slice(key))) {
            field_fail(r, at,
                       "expected names of letters, digits, '.', '_' and '-', not all digits");
            return;
        }
        if (scan_u64(field_text(value), INT64_MAX, &no) != 0) {
            field_fail(r, &here, "expected a version number");
            return;
        }
        p->labels[p->n_labels].name = arena_slice(r->arena, json_slice(key));
        p->labels[p->n_labels++].no = (int64_t)no;
    }
}

static void prompt_read_names(struct field_reader *r, const struct field_at *at,
                              const struct field *f, yyjson_val *v, void *to)
{
    struct spec_prompt *p = to;
    bool tags = f->item->max != NAME_BYTES_MAX;
    struct slice **names = tags ? &p->tags : &p->aliases;
    size_t *n_names = tags ? &p->n_tags : &p->n_aliases;
    yyjson_val *one;
    size_t i, n;

    if (!yyjson_is_arr(v) || yyjson_arr_size(v) > PROMPT_NAMES_MAX) {
        field_refuse(r, at, f, v);
        return;
    }
    *names = arena_zalloc(r->arena, (yyjson_arr_size(v) + 1) * sizeof **names);
    yyjson_arr_foreach(v, i, n, one)
    {
        struct field_at here = {at, NULL, i};
        field_value(r, &here, f->item, one, &(*names)[(*n_names)++]);
    }
}

/* No label without its version. */
static void prompt_check(struct field_reader *r, const struct field_at *at, yyjson_val *obj,
                         void *to)
{
    const struct spec_prompt *p = to;
    struct field_at labels = {at, "labels", 0};

    for (size_t i = 0; i < p->n_labels && r->rv == 0; i++) {
        const struct spec_prompt_label *l = &p->labels[i];
        bool found = l->no == p->newest.no;
        for (size_t k = 0; k < p->n_older; k++) {
            found = found || p->older[k].no == l->no;
        }
        if (!found) {
            field_fail(r, &labels, "%.*s: version %lld does not exist; the latest is %lld",
                       SLICE_FMT(l->name), (long long)l->no, (long long)p->newest.no);
        }
    }
    if (p->newest.model.n + p->newest.params.n + p->newest.messages.n == 0) {
        field_fail(r, at, "expected messages, params or a model");
    }
    (void)obj;
}

static const struct field prompt_alias = {"", FIELD_TEXT,     FIELD_FILLED,
                                          0,  NAME_BYTES_MAX, .values = "a name"};
static const struct field prompt_tag = {"", FIELD_TEXT, FIELD_FILLED, 0, 100, .values = "a word"};
static const struct field prompt_rows[] = {
    PROMPT_ROWS(spec_prompt, newest.),
    {"team", FIELD_TEXT, FIELD_FILLED, FIELD_AT(spec_prompt, team), NAME_BYTES_MAX,
     .doc = "Restricts reading, using and changing the prompt to this team's keys. If unset, all "
            "teams share it."},
    {"labels", FIELD_MAP, FIELD_KEPT, .read = prompt_read_labels,
     .values = "an object of at most 64 names and the versions that they mean",
     .doc = "Labels that point to versions, such as production: 3. A request without a version "
            "gets production, or else the latest. A file that omits them leaves them as they are."},
    {"aliases", FIELD_LIST, .read = prompt_read_names, .item = &prompt_alias,
     .values = "a list of at most 64 names",
     .doc =
         "Other names by which clients may request the prompt, such as pp-hello-123 or pmpt_abc."},
    {"tags", FIELD_LIST, .read = prompt_read_names, .item = &prompt_tag,
     .values = "a list of at most 64 words", .doc = "Tags by which clients organize prompts."},
    {"keep", FIELD_COUNT, FIELD_FILLED, FIELD_AT(spec_prompt, keep), PROMPT_KEEP_MAX,
     .otherwise = "100",
     .doc = "The number of older versions to retain. Labeled versions are always retained."},
    {"version", FIELD_COUNT, FIELD_FILLED, FIELD_AT(spec_prompt, newest.no), INT64_MAX,
     .otherwise = "1", .doc = "The number of the current version. The cluster assigns it."},
    {"versions", FIELD_MAP, .read = prompt_read_versions, .values = "older versions",
     .doc = "The older versions, by number. The cluster maintains them."},
    MANAGED_BY_ROW,
};
static const struct field_table prompt_table = {
    .doc = "A versioned prompt template that applications request by name.",
    FIELD_ROWS(prompt_rows),
    .check = prompt_check};
#endif

#endif /* BASE_SPEC_PROMPT_H_ */

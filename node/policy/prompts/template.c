#include "node/policy/prompts/template.h"

#include "base/check.h"
#include "base/json_index.h"
#include "base/mem.h"
#include "node/llm/dialect/dialog.h"

struct template
{
    struct strmap variables;
    struct buf text; /* The string being rendered. */
    struct jsonw w;
    struct slice last_role;
    bool has_turn; /* Some message is no system message. */
    int rv;
    struct errmsg *err;
};

static void template_require(struct template *t, struct slice name, const char *as)
{
    if (t->rv == 0) {
        errmsg_set(t->err, "requires the variable %.*s as %s", SLICE_FMT(name), as);
        t->rv = Q_EINVAL;
    }
}

/* A content part stands for its text. */
static void template_index(struct template *t, yyjson_val *variables)
{
    struct strmap_entry *e;

    json_index(variables, &t->variables);
    for (size_t i = 0; (e = strmap_next(&t->variables, &i)) != NULL;) {
        yyjson_val *text = yyjson_obj_get(e->value, "text");

        e->value = text != NULL && !yyjson_is_ctn(text) ? text : e->value;
    }
}

/* Appends a variable, which may be a string, number or boolean. */
static bool template_value(const struct template *t, struct slice name, struct buf *out)
{
    yyjson_val *v = strmap_get(&t->variables, name);

    if (yyjson_is_raw(v)) {
        buf_add_slice(out, slice_of(yyjson_get_raw(v), yyjson_get_len(v)));
    } else if (yyjson_is_bool(v)) {
        buf_add_str(out, yyjson_get_bool(v) ? "true" : "false");
    } else if (yyjson_is_str(v)) {
        buf_add_slice(out, json_slice(v));
    } else {
        return false;
    }
    return true;
}

static void template_text(struct template *t, struct slice text)
{
    struct prompt_slot slot;
    size_t at = 0;

    buf_clear(&t->text);
    while (t->rv == 0 && prompt_slot(text, at, &slot)) {
        buf_add(&t->text, text.p + at, slot.from - at);
        if (!template_value(t, slot.name, &t->text)) {
            template_require(t, slot.name, "a string");
        }
        at = slot.to;
    }
    buf_add(&t->text, text.p + at, text.n - at);
    t->w.out->full = t->w.out->full || t->text.full;
    jsonw_slice(&t->w, buf_slice(&t->text));
}

/* The depth limit of specs bounds this recursion. */
static void template_render(struct template *t, yyjson_val *v)
{
    yyjson_val *key, *item;
    size_t i, n;

    if (yyjson_is_str(v)) {
        template_text(t, json_slice(v));
    } else if (yyjson_is_obj(v)) {
        jsonw_obj(&t->w);
        yyjson_obj_foreach(v, i, n, key, item)
        {
            jsonw_key_slice(&t->w, json_slice(key));
            template_render(t, item);
        }
        jsonw_obj_end(&t->w);
    } else if (yyjson_is_arr(v)) {
        jsonw_arr(&t->w);
        yyjson_arr_foreach(v, i, n, item)
        {
            template_render(t, item);
        }
        jsonw_arr_end(&t->w);
    } else if (yyjson_is_raw(v)) {
        jsonw_raw(&t->w, slice_of(yyjson_get_raw(v), yyjson_get_len(v)));
    } else if (yyjson_is_bool(v)) {
        jsonw_bool(&t->w, yyjson_get_bool(v));
    } else {
        jsonw_null(&t->w);
    }
}

void template_copy(struct jsonw *w, yyjson_val *v)
{
    size_t n = 0;
    char *text = yyjson_val_write(v, YYJSON_WRITE_ALLOW_INVALID_UNICODE, &n);

    jsonw_raw(w, text != NULL ? slice_of(text, n) : SLICE("null"));
    mem_free(text);
}

static void template_params(struct jsonw *w, struct slice params)
{
    yyjson_val *key, *value;
    yyjson_doc *doc = NULL;
    size_t i, n;

    if (params.n == 0 || json_parse_loose_raw(params, &doc) != 0) {
        return;
    }
    yyjson_obj_foreach(yyjson_doc_get_root(doc), i, n, key, value)
    {
        if (!yyjson_equals_str(key, "model") && !yyjson_equals_str(key, "messages")) {
            jsonw_key_slice(w, json_slice(key));
            template_copy(w, value);
        }
    }
    yyjson_doc_free(doc);
}

/* Writes one message. Those that a client supplies are not searched for variables. */
static void template_message(struct template *t, yyjson_val *message, bool is_literal)
{
    yyjson_val *key, *value;
    size_t i, n;

    t->last_role = json_slice(yyjson_obj_get(message, "role"));
    t->has_turn = t->has_turn || dialog_role_named(t->last_role, SLICE("")) != DIALOG_SYSTEM;
    jsonw_obj(&t->w);
    yyjson_obj_foreach(message, i, n, key, value)
    {
        /* Langfuse's SDKs mark every message so, and providers reject the mark. */
        if (yyjson_equals_str(key, "type") &&
            (yyjson_equals_str(value, "chatmessage") || yyjson_equals_str(value, "message"))) {
            continue;
        }
        jsonw_key_slice(&t->w, json_slice(key));
        if (is_literal) {
            template_copy(&t->w, value);
        } else {
            template_render(t, value);
        }
    }
    jsonw_obj_end(&t->w);
}

static void template_placeholder(struct template *t, struct slice name)
{
    yyjson_val *messages = strmap_get(&t->variables, name), *message;
    bool ok = yyjson_is_arr(messages);
    size_t i, n;

    yyjson_arr_foreach(messages, i, n, message)
    {
        ok = ok && yyjson_is_str(yyjson_obj_get(message, "role"));
        if (ok && !t->w.out->full) {
            template_message(t, message, true);
        }
    }
    if (!ok) {
        template_require(t, name, "a list of messages, each with a role");
    }
}

int template_write(struct template_job *job, struct buf *out, struct errmsg *err)
{
    struct template t = {.err = err};
    yyjson_doc *doc = NULL;
    yyjson_val *message;
    size_t i, n;

    template_index(&t, job->variables);
    buf_init(&t.text, out->cap);
    jsonw_init(&t.w, out);
    jsonw_obj(&t.w);
    jsonw_kslice(&t.w, "model", job->text->model);
    template_params(&t.w, job->text->params);
    jsonw_key(&t.w, "messages");
    jsonw_arr(&t.w);
    if (job->text->messages.n > 0) {
        (void)json_parse_loose_raw(job->text->messages, &doc);
    }
    yyjson_arr_foreach(yyjson_doc_get_root(doc), i, n, message)
    {
        if (t.rv != 0 || out->full) {
            break;
        }
        if (prompt_placeholder(message).n > 0) {
            template_placeholder(&t, prompt_placeholder(message));
        } else {
            template_message(&t, message, false);
        }
    }
    job->is_padded = job->may_pad && (!t.has_turn || slice_eq(t.last_role, SLICE("assistant")));
    if (job->is_padded) {
        jsonw_raw(&t.w, SLICE("{\"role\":\"user\",\"content\":\".\"}"));
    }
    jsonw_arr_end(&t.w);
    jsonw_obj_end(&t.w);
    yyjson_doc_free(doc);
    buf_deinit(&t.text);
    strmap_deinit(&t.variables);
    return t.rv != 0 ? t.rv : out->full ? Q_ETOOBIG : 0;
}

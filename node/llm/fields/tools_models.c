/* Lists the other models that a request names. It runs on the worker for every attempt, so it
 * builds no tree and limits its work. */
#include "node/llm/fields/fields.h"
#include "node/llm/fields/tools.h"

struct models_walk {
    chat_other_model_cb cb;
    void *arg;
    size_t models_left, bytes_left;
};

static bool models_is_list(const struct fields_row *row)
{
    return row->class == FIELDS_MODELS || row->class == FIELDS_FALLBACKS;
}

static bool models_may_be_in(const struct fields_row *row)
{
    bool may = models_is_list(row) || row->class == FIELDS_REQUEST;

    for (row = row->first_child; row != NULL && !may; row = row->next_sibling) {
        may = models_may_be_in(row);
    }
    return may;
}

static bool models_report(struct models_walk *w, struct body name)
{
    char space[CHAT_MODEL_BYTES_MAX + 1];

    if (w->models_left == 0) {
        return false;
    }
    w->models_left--;
    w->cb(w->arg, &(struct chat_other_model){.name = body_string_in(name, space, sizeof space),
                                             .max_output = -1});
    return true;
}

/* An entry is a name, or an object with a `model`. A provider may use either of two. */
static bool models_read_entry(struct models_walk *w, struct body entry)
{
    struct body_iter it;
    bool ok = true, is_named = false;

    for (body_iter_init(&it, entry); ok && body_next(&it);) {
        if (slice_eq(it.key, SLICE("model"))) {
            is_named = true;
            ok = models_report(w, it.value);
        }
    }
    return is_named ? ok : models_report(w, entry);
}

/* @parent is NULL if @v has the members of a request. The scanner has limited the depth. */
static bool models_read(struct models_walk *w, const struct fields_row *parent, struct body v)
{
    const bool is_array = body_type(v) == BODY_ARRAY;
    const bool is_list = parent != NULL && models_is_list(parent);
    struct body_iter it;
    bool ok = true;

    for (body_iter_init(&it, v); ok && body_next(&it);) {
        const struct fields_row *row = is_array ? parent : fields_find(parent, it.key);
        size_t bytes;
        if (is_list) {
            ok = !is_array || models_read_entry(w, it.value);
        } else if (row != NULL && models_may_be_in(row)) {
            bytes = body_size(it.value);
            if (bytes > w->bytes_left) {
                return false;
            }
            w->bytes_left -= bytes;
            ok = models_read(w, row->class == FIELDS_REQUEST ? NULL : row, it.value);
        }
    }
    return ok;
}

bool tools_models_each(const struct chat_scan *s, const struct chunkq *body, chat_other_model_cb cb,
                       void *arg)
{
    struct models_walk w = {cb, arg, TOOLS_MODELS_MAX, TOOLS_MODELS_BYTES_MAX};

    return tools_fields_are_ordinary(s, body) || models_read(&w, NULL, chat_body(s, body));
}

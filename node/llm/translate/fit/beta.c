#include "node/llm/translate/fit/beta.h"

#include "base/check.h"
#include "base/json_iter.h"
#include "base/text/split.h"
#include "node/llm/translate/core/conv.h"
#include "node/llm/translate/core/verbatim.h"

#define FLAG_BYTES_MAX 96
#define KEPT_BYTES_MAX 1024 /* Several times what any client sends. */

static const struct beta_rule {
    const char *flag; /* It may be a pattern. */
    unsigned hosts;
    const char *fields;    /* Paths, separated by spaces. */
    const char *elsewhere; /* The flag by which the other hosts know the feature. */
    bool essential;        /* The response depends on the fields. */
} beta_rules[] = {
#define X(...) {__VA_ARGS__},
#include "node/llm/translate/fit/beta.def"
#undef X
};
#define BETA_RULES_END (beta_rules + ARRAY_LEN(beta_rules))

/* The top-level fields that belong to no flag. Safety settings are among them, because they are
 * never dropped. */
#define STABLE_FIELDS                                                                          \
    "model messages system max_tokens metadata stop_sequences stream temperature top_p top_k " \
    "thinking tools tool_choice output_config cache_control anthropic_* "                      \
    "amazon-bedrock-* inference_geo guardrailConfig safety_settings safetySettings moderation"

/* --- flags --- */

static const struct beta_rule *beta_rule_of(struct slice flag)
{
    for (const struct beta_rule *r = beta_rules; r < BETA_RULES_END; r++) {
        if (slice_glob(slice_str(r->flag), flag)) {
            return r;
        }
    }
    return NULL;
}

static bool beta_lists(struct slice flags, struct slice pattern)
{
    struct slice flag;

    while (split_next_trimmed(&flags, ',', &flag)) {
        if (slice_glob(pattern, flag)) {
            return true;
        }
    }
    return false;
}

static bool beta_is_accepted(const struct beta_request *q, struct slice flag)
{
    const struct beta_rule *r = beta_rule_of(flag);
    bool accepted = r != NULL && (r->hosts & q->host) != 0;

    for (size_t i = 0; i < q->n_allowed && !accepted; i++) {
        accepted = slice_glob(q->allowed[i], flag);
    }
    return accepted || beta_lists(q->configured, flag);
}

/* Returns false if there is no room. */
static bool beta_keep(struct buf *kept, struct slice flag)
{
    if (flag.n > FLAG_BYTES_MAX || kept->n + 1 + flag.n > KEPT_BYTES_MAX) {
        return false;
    }
    if (!beta_lists(buf_slice(kept), flag)) {
        buf_add_str(kept, kept->n > 0 ? "," : "");
        buf_add_slice(kept, flag);
    }
    return true;
}

/* Returns the name under which the host accepts @flag, or "". */
static struct slice beta_name_at_host(const struct beta_request *q, struct slice flag)
{
    const struct beta_rule *r = beta_rule_of(flag);

    if (slice_find(flag, '*') < flag.n || slice_find(flag, '?') < flag.n) {
        return SLICE(""); /* It would match others as a pattern. */
    }
    if (beta_is_accepted(q, flag)) {
        return flag;
    }
    return r != NULL && r->elsewhere != NULL && beta_is_accepted(q, slice_str(r->elsewhere))
               ? slice_str(r->elsewhere)
               : SLICE("");
}

void beta_fit_flags(struct arena *a, const struct beta_request *q, struct beta_flags *ret)
{
    struct slice rest = q->configured, flag;
    bool drops_new = false, keeps_new = false;
    struct conv report;
    struct buf kept;

    conv_init(&report, a);
    buf_init(&kept, 2 * KEPT_BYTES_MAX);
    while (split_next_trimmed(&rest, ',', &flag)) {
        if (flag.n > 0 && beta_keep(&kept, flag)) {
            keeps_new = keeps_new || beta_rule_of(flag) == NULL;
        }
    }
    for (rest = q->sent; split_next_trimmed(&rest, ',', &flag);) {
        const struct slice name = beta_name_at_host(q, flag);
        char field[sizeof "anthropic-beta." + FLAG_BYTES_MAX];
        if (name.n > 0 && beta_keep(&kept, name)) {
            keeps_new = keeps_new || beta_rule_of(flag) == NULL;
        } else if (flag.n > 0) {
            drops_new = drops_new || beta_rule_of(flag) == NULL;
            (void)snprintf(field, sizeof field, "anthropic-beta.%.*s", SLICE_FMT(flag));
            conv_ignore(&report, field);
        }
    }
    *ret = (struct beta_flags){.request = *q,
                               .kept = arena_slice(a, buf_slice(&kept)),
                               .ignored = arena_strdup(a, slice_str(report.ignored)),
                               .drops_new_flags = drops_new && !keeps_new};
    buf_deinit(&kept);
}

/* --- which fields go --- */

static bool beta_has_word(const char *patterns, struct slice word,
                          bool (*matches)(struct slice, struct slice))
{
    for (struct slice rest = slice_str(patterns != NULL ? patterns : ""); rest.n > 0;) {
        if (matches(scan_word(&rest), word)) {
            return true;
        }
    }
    return false;
}

/* Whether the host takes the field @path. A top-level field may need no flag at all, but a nested
 * one that two flags share needs one of them. */
static bool beta_takes(const struct beta_flags *f, struct slice path, bool needs_flag)
{
    for (const struct beta_rule *r = beta_rules; r < BETA_RULES_END; r++) {
        if (beta_has_word(r->fields, path, slice_eq) &&
            ((!needs_flag && (r->hosts & f->request.host) != 0) ||
             beta_lists(f->kept, slice_str(r->flag)))) {
            return true;
        }
    }
    return false;
}

/* Returns the first rule that has the field @path, or NULL. */
static const struct beta_rule *beta_owner_of(struct slice path)
{
    for (const struct beta_rule *r = beta_rules; r < BETA_RULES_END; r++) {
        if (beta_has_word(r->fields, path, slice_eq)) {
            return r;
        }
    }
    return NULL;
}

/* Nobody knows the fields of a new flag, so all unknown ones go with it. */
static bool beta_drops_member(const struct beta_flags *f, struct slice key)
{
    if (beta_has_word(STABLE_FIELDS, key, slice_glob)) {
        return false;
    }
    return beta_owner_of(key) != NULL ? !beta_takes(f, key, false) : f->drops_new_flags;
}

static bool beta_is_nested(struct slice path)
{
    return slice_find(path, '.') < path.n || slice_find(path, '[') < path.n;
}

/* Visits the nested fields of the flags that the client sent and the host does not get. */
struct beta_paths {
    const struct beta_flags *flags;
    const struct beta_rule *next;
    struct slice rest, path;
};

static bool beta_next_path(struct beta_paths *it)
{
    while (it->rest.n > 0 || it->next < BETA_RULES_END) {
        if (it->rest.n == 0) {
            const struct beta_rule *r = it->next++;
            if (r->fields != NULL && beta_lists(it->flags->request.sent, slice_str(r->flag))) {
                it->rest = slice_str(r->fields);
            }
            continue;
        }
        it->path = scan_word(&it->rest);
        if (beta_is_nested(it->path) && !beta_takes(it->flags, it->path, true)) {
            return true;
        }
    }
    return false;
}

/* Returns the key or the value at the end of @path, which a request with that field must have. */
static struct slice beta_last_word(struct slice path)
{
    size_t end = path.n - slice_ends(path, SLICE("]")), at = end;

    while (at > 0 && path.p[at - 1] != '.' && path.p[at - 1] != '=') {
        at--;
    }
    return slice_of(path.p + at, end - at);
}

bool beta_may_have_fields(const struct beta_flags *f, struct body request)
{
    struct beta_paths paths = {.flags = f, .next = beta_rules};
    struct body_iter it;

    for (body_iter_init(&it, request); body_next(&it);) {
        if (beta_drops_member(f, it.key)) {
            return true;
        }
    }
    while (beta_next_path(&paths)) {
        char word[BODY_KEY_BYTES];
        if (slice_copy_str(beta_last_word(paths.path), word, sizeof word) &&
            body_may_have(request, word)) {
            return true;
        }
    }
    return false;
}

const char *beta_refused_field(struct arena *a, const struct beta_flags *f, struct body request)
{
    struct body_iter it;

    for (body_iter_init(&it, request); !f->request.lenient && body_next(&it);) {
        const struct beta_rule *r = beta_drops_member(f, it.key) ? beta_owner_of(it.key) : NULL;
        const bool is_empty = body_type(it.value) == BODY_ARRAY && body_count(it.value) == 0;
        if (r != NULL && r->essential && body_is_given(it.value) && !is_empty) {
            return arena_strdup(a, it.key);
        }
    }
    return NULL;
}

/* --- removing them --- */

/* @conditions is a list such as "type=server_tool_use,name=advisor". */
static bool beta_selects(yyjson_mut_val *element, struct slice conditions)
{
    while (conditions.n > 0) {
        struct slice pattern = split_next(&conditions, ',');
        struct slice path = split_next(&pattern, '=');
        yyjson_mut_val *v = element;
        while (path.n > 0) {
            const struct slice key = split_next(&path, '.');
            v = yyjson_mut_obj_getn(v, key.p, key.n);
        }
        if (!yyjson_mut_is_str(v) ||
            !slice_glob(pattern, slice_of(yyjson_mut_get_str(v), yyjson_mut_get_len(v)))) {
            return false;
        }
    }
    return true;
}

static bool beta_remove(yyjson_mut_val *obj, struct slice path);

/* A message that has lost all its content goes too. */
static bool beta_is_emptied(yyjson_mut_val *message)
{
    yyjson_mut_val *content = yyjson_mut_obj_get(message, "content");

    return yyjson_mut_obj_get(message, "role") != NULL && yyjson_mut_is_arr(content) &&
           yyjson_mut_arr_size(content) == 0 && yyjson_mut_obj_size(message) == 2;
}

/* @path follows the list's opening bracket. */
static bool beta_remove_in_list(yyjson_mut_val *list, struct slice path)
{
    const struct slice conditions = split_next(&path, ']');
    yyjson_mut_arr_iter it = yyjson_mut_arr_iter_with(list);
    yyjson_mut_val *element;
    bool removed = false;

    while ((element = yyjson_mut_arr_iter_next(&it)) != NULL) {
        if (!beta_selects(element, conditions) ||
            (path.n > 0 && !beta_remove(element, slice_of(path.p + 1, path.n - 1)))) {
            continue;
        }
        removed = true;
        if (path.n == 0 || beta_is_emptied(element)) {
            json_iter_remove(&it);
        }
    }
    return removed;
}

static bool beta_remove(yyjson_mut_val *obj, struct slice path)
{
    const size_t dot = slice_find(path, '.'), bracket = slice_find(path, '[');
    const size_t n = dot < bracket ? dot : bracket;
    yyjson_mut_val *v = yyjson_mut_obj_getn(obj, path.p, n);

    if (v == NULL) {
        return false;
    }
    if (n == path.n) {
        return yyjson_mut_obj_remove_keyn(obj, path.p, n) != NULL;
    }
    path = slice_of(path.p + n + 1, path.n - n - 1);
    return n == dot ? beta_remove(v, path) : beta_remove_in_list(v, path);
}

/* Reports "tools[type=advisor_*]" as "tools[].advisor". */
static void beta_report_path(struct conv *report, struct slice path)
{
    size_t list = path.n;
    struct slice value = beta_last_word(path);

    if (!slice_ends(path, SLICE("]"))) {
        conv_ignore(report, arena_strdup(report->arena, path));
        return;
    }
    while (path.p[--list] != '[') {
    }
    value.n -= slice_ends(value, SLICE("_*")) ? 2 : 0;
    conv_ignore(report,
                arena_printf(report->arena, "%.*s[].%.*s", (int)list, path.p, SLICE_FMT(value)));
}

/* Structured output has left its beta under another name. Returns false if that is taken. */
static bool beta_move_format(yyjson_mut_doc *doc, yyjson_mut_val *format)
{
    yyjson_mut_val *root = yyjson_mut_doc_get_root(doc);
    yyjson_mut_val *config = yyjson_mut_obj_get(root, "output_config");

    if (config == NULL) {
        config = yyjson_mut_obj_add_obj(doc, root, "output_config");
    }
    return yyjson_mut_obj_get(config, "format") == NULL &&
           yyjson_mut_obj_add_val(doc, config, "format", format);
}

/* Refills the root of @doc with the members that stay, and returns whether any has gone. Removing
 * them one by one would take quadratic time. */
static bool beta_filter_members(const struct beta_flags *f, yyjson_mut_doc *doc,
                                struct conv *report)
{
    yyjson_mut_val *root = yyjson_mut_doc_get_root(doc), *format = NULL;
    yyjson_mut_obj_iter it = yyjson_mut_obj_iter_with(root);
    yyjson_mut_val *next = yyjson_mut_obj_iter_next(&it);
    const size_t n = yyjson_mut_obj_size(root);

    (void)yyjson_mut_obj_clear(root);
    for (size_t i = 0; i < n && next != NULL; i++) {
        yyjson_mut_val *key = next, *v = key->next;
        next = v->next;
        if (!beta_drops_member(f, slice_of(yyjson_mut_get_str(key), yyjson_mut_get_len(key)))) {
            (void)yyjson_mut_obj_add(root, key, v);
        } else if (yyjson_mut_is_null(v)) {
            continue;
        } else if (yyjson_mut_equals_str(key, "output_format")) {
            format = v;
        } else {
            conv_ignore(report, yyjson_mut_get_str(key));
        }
    }
    if (format != NULL && !beta_move_format(doc, format)) {
        conv_ignore(report, "output_format");
    }
    return format != NULL || yyjson_mut_obj_size(root) < n;
}

const char *beta_fit_fields(struct arena *a, const struct beta_flags *f, struct slice body,
                            struct buf *out)
{
    struct beta_paths paths = {.flags = f, .next = beta_rules};
    yyjson_doc *source = NULL;
    yyjson_mut_doc *doc;
    struct conv report;
    bool changed;

    if (json_parse_loose_raw(body, &source) != 0) {
        return NULL;
    }
    conv_init(&report, a);
    doc = yyjson_doc_mut_copy(source, NULL);
    changed = beta_filter_members(f, doc, &report);
    while (beta_next_path(&paths)) {
        if (beta_remove(yyjson_mut_doc_get_root(doc), paths.path)) {
            beta_report_path(&report, paths.path);
            changed = true;
        }
    }
    if (changed) {
        verbatim_write(body, source, doc, out);
    }
    yyjson_mut_doc_free(doc);
    yyjson_doc_free(source);
    return changed ? arena_strdup(a, slice_str(report.ignored)) : NULL;
}

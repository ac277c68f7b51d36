#include "node/telemetry/model/operand.h"

#include <stdlib.h>

#include "base/check.h"
#include "node/telemetry/formats/pairing.h"
#include "node/telemetry/model/joined.h"

#define OPERAND_VALUES_BYTES (256u << 20)
#define OPERAND_NUMBER_BYTES 48

enum { /* The spelling in fields.def. */
       CALLS = FROM_CALLS,
       ROWS = FROM_ROWS,
       TRACES = FROM_TRACES,
       SESSIONS = FROM_SESSIONS,
       TOTALS = FROM_TOTALS,
       AUTHORED = FROM_AUTHORED,
       ALL = FROM_ALL
};

static const struct operand_field operand_fields[] = {
#define X(name, type, sources, how, member) \
    {name, OPERAND_##type, sources, HOW_##how, QUERY_TAG_##member, offsetof(struct row, member)},
#include "node/telemetry/model/fields.def"
#undef X
};

/* An attempt repeats these fields of its request, or has its own. Usage and content are only the
 * request's, so a sum over attempts would miss some. */
static bool operand_attempts_have(const struct operand_field *f)
{
    static const char *const names[] = {
        "id",         "trace",        "name",           "team",
        "key",        "child",        "child_root",     "child_root_name",
        "child_path", "node",         "user",           "session",
        "provider",   "model",        "model_asked",    "code",
        "message",    "prompt",       "prompt_version", "agent",
        "subagent",   "metadata_key", "metadata.",      "status",
        "attempts",   "latency",      "first_byte",     "start",
        "end",        "received",     "stream",         "model_served"};

    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        if (slice_eq(slice_str(f->name), slice_str(names[i]))) {
            return (f->sources & FROM_REQUESTS) != 0;
        }
    }
    return false;
}

struct operand operand_is_attempt(void)
{
    static const struct operand_field called = {"called",        OPERAND_BOOLEAN,
                                                FROM_ATTEMPTS,   HOW_CALLED,
                                                QUERY_TAG_flags, offsetof(struct row, flags)};

    return (struct operand){.field = &called, .name = slice_str(called.name)};
}

const struct operand_field *operand_next(const struct operand_field *f, enum query_source source)
{
    for (f = f != NULL ? f + 1 : operand_fields; f < operand_fields + ARRAY_LEN(operand_fields);
         f++) {
        if ((f->sources & source) != 0 || (source == FROM_ATTEMPTS && operand_attempts_have(f))) {
            return f;
        }
    }
    return NULL;
}

const char *operand_type_name(enum operand_type type)
{
    static const char *const names[] = {"text",     "list",   "mixed", "number",
                                        "duration", "amount", "time",  "boolean"};

    return names[type];
}

static bool operand_lookup(struct slice name, enum query_source source, struct operand *ret)
{
    for (const struct operand_field *f = NULL; (f = operand_next(f, source)) != NULL;) {
        struct slice own = slice_str(f->name);

        if (f->how == HOW_PATH && f->tag == QUERY_TAG_meta && slice_starts(name, SLICE("tag."))) {
            own = SLICE("tag."); /* A request's tags are recorded as its metadata. */
        }
        if (slice_ends(own, SLICE(".")) ? name.n > own.n && slice_starts(name, own)
                                        : slice_eq(name, own)) {
            ret->field = f;
            ret->key = slice_of(name.p + own.n, name.n - own.n);
            return true;
        }
    }
    return false;
}

int operand_find(struct slice name, enum query_source source, struct operand *ret,
                 struct errmsg *err)
{
    const struct slice prefix = SLICE("trace.");
    struct slice own = name;

    *ret = (struct operand){.name = name};
    if ((source & (FROM_RECORDS | FROM_AUTHORED)) != 0 && slice_starts(name, prefix)) {
        ret->of_trace = true;
        own = slice_of(name.p + prefix.n, name.n - prefix.n);
    }
    if (operand_lookup(own, ret->of_trace ? FROM_TRACES : source, ret)) {
        return 0;
    }
    name.n = name.n < 100 ? name.n : 100;
    errmsg_set(err,
               (source & FROM_TOTALS) != 0 && operand_lookup(own, FROM_RECORDS, ret)
                   ? "\"%.*s\" is a field of records. In a filter, put it inside any(...)."
                   : "This source has no field \"%.*s\". `quoratectl query fields` lists them.",
               SLICE_FMT(name));
    return Q_EINVAL;
}

void operand_as_charged(struct operand *o)
{
#define CHARGED(name, type, sources, how, member)                                            \
    {                                                                                        \
        name, OPERAND_##type, sources, how, QUERY_TAG_##member, offsetof(struct row, member) \
    }
    static const struct operand_field charged[] = {
        CHARGED("gateway_cost", AMOUNT, CALLS | TOTALS, HOW_GATEWAY_CHARGED, cost_pusd),
        CHARGED("cache_savings", AMOUNT, CALLS, HOW_MEMBER, saved_pusd),
        CHARGED("paid_twice", AMOUNT, CALLS, HOW_MEMBER, twice_pusd),
        CHARGED("unpriced", BOOLEAN, CALLS, HOW_UNCHARGED, flags),
        CHARGED("cache_loss", AMOUNT, CALLS, HOW_MEMBER, position)};
#undef CHARGED

    if (o->field->how == HOW_COST || o->field->how == HOW_LIST_COST) {
        (void)operand_lookup(SLICE("charged"), FROM_REQUESTS, o);
    }
    for (size_t i = 0; i < ARRAY_LEN(charged); i++) {
        if (slice_eq(slice_str(o->field->name), slice_str(charged[i].name))) {
            o->field = &charged[i];
        }
    }
}

static row_tags operand_own_tags(const struct operand *o)
{
    const row_tags own = ROW_TAG_BIT(o->field->tag);

    switch ((int)o->field->how) {
    case HOW_TRACE:
        return own | QUERY_BIT(id);
    case HOW_LEVEL:
        return own | QUERY_BIT(status) | QUERY_BIT(flags);
    case HOW_TYPE:
        return own | QUERY_BIT(flags) | QUERY_BIT(model) | QUERY_BIT(model_asked) |
               QUERY_BIT(rpc_method);
    case HOW_APP_ROOT:
        return own | QUERY_BIT(parent);
    case HOW_SEARCH:
        return ROW_TAGS_ALL;
    case HOW_SCORE:
        return OPERAND_SCORES;
    case HOW_ORPHAN:
    case HOW_TRACES:
    case HOW_SPANS:
        return 0;
    case HOW_TOKENS:
        return own | QUERY_BIT(output_tokens);
    case HOW_COST:
        return own | QUERY_BIT(estimated_pusd);
    case HOW_LIST_COST:
        return own | QUERY_BIT(estimated_pusd) | QUERY_BIT(discount_pusd);
    case HOW_CHARGED:
        return own | QUERY_BIT(estimated_pusd) | QUERY_BIT(markup_pusd);
    case HOW_GATEWAY_CHARGED:
        return own | QUERY_BIT(markup_pusd) | QUERY_BIT(kind) | QUERY_BIT(source);
    case HOW_GATEWAY_COST:
    case HOW_TRACED_COST:
        return own | QUERY_BIT(estimated_pusd) | QUERY_BIT(kind) | QUERY_BIT(source);
    case HOW_UNCHARGED:
        return own | QUERY_BIT(markup_pusd);
    case HOW_CACHE_SAVINGS:
        return own | QUERY_BIT(saved_markup_pusd);
    case HOW_CACHE_LOSS:
        return own | QUERY_BIT(miss_markup_pusd);
    case HOW_PAID_TWICE:
        return own | QUERY_BIT(twice_markup_pusd);
    case HOW_END:
        return own | QUERY_BIT(at_us);
    case HOW_ERROR:
        return own | QUERY_BIT(status) | OPERAND_OWN_CALL;
    case HOW_ERRORS:
        return own | QUERY_BIT(status);
    default:
        return own;
    }
}

/* What joined rows have besides. */
static row_tags operand_joined_tags(const struct operand *o)
{
    switch ((int)o->field->how) {
    case HOW_OWN:
    case HOW_KIND:
    case HOW_TYPE:
    case HOW_ORPHAN:
        return QUERY_BIT(joined);
    case HOW_GATEWAY_COST:
    case HOW_GATEWAY_CHARGED:
    case HOW_TRACED_COST:
        return QUERY_BIT(gateway_pusd);
    case HOW_LEVEL:
    case HOW_ERROR:
    case HOW_ERRORS:
        return QUERY_BIT(n_errors);
    case HOW_SPANS:
        return QUERY_BIT(n_spans);
    default:
        return 0;
    }
}

row_tags operand_tags(const struct operand *o)
{
    return operand_own_tags(o) | operand_joined_tags(o) | (o->of_trace ? QUERY_BIT(of_trace) : 0);
}

bool operand_is_local(const struct operand *o)
{
    return !o->of_trace && o->field->how != HOW_SCORE && o->field->how != HOW_ORPHAN;
}

bool operand_is_usage(const struct operand *o)
{
    const unsigned tag = o->field->tag;

    return !o->of_trace && o->field->how != HOW_GATEWAY_COST &&
           o->field->how != HOW_GATEWAY_CHARGED &&
           (tag == QUERY_TAG_input_tokens || tag == QUERY_TAG_output_tokens ||
            tag == QUERY_TAG_cached_tokens || tag == QUERY_TAG_cost_pusd);
}

/* --- single values --- */

/* These are RECORD_INTERNAL, RECORD_RACE and RECORD_LATE. A request takes the name of a span that
 * it joins. */
bool operand_is_own_call(const struct row *r)
{
    return (slice_eq(r->name, SLICE("internal")) || slice_eq(r->name, SLICE("race")) ||
            slice_eq(r->name, SLICE("late"))) &&
           r->source.n == 0 &&
           (r->kind == ROW_JOINED + ROW_REQUEST ||
            (r->kind == ROW_REQUEST && (r->flags & PAIRING_JOINED) == 0));
}

bool operand_is_late_cost(const struct row *r)
{
    return operand_is_own_call(r) && !slice_eq(r->name, SLICE("internal"));
}

bool operand_has_error(const struct item *item)
{
    return item->n_errors > 0 || (operand_is_error(&item->row) && !operand_is_own_call(&item->row));
}

static const struct item *operand_item(const struct operand *o, const struct entity *e)
{
    static const struct item none;

    return !o->of_trace ? &e->item : e->trace != NULL ? &e->trace->item : &none;
}

static const void *operand_member(const struct operand *o, const struct row *r)
{
    return (const char *)r + o->field->offset;
}

/* Returns a part of the first or the last segment of a path such as "ID:name/ID". */
static struct slice operand_child(struct slice path, enum operand_how how)
{
    size_t slash, colon;

    while (how == HOW_CHILD && (slash = slice_find(path, '/')) < path.n) {
        path = slice_of(path.p + slash + 1, path.n - slash - 1);
    }
    path.n = slice_find(path, '/');
    colon = slice_find(path, ':');
    if (how != HOW_CHILD_ROOT_NAME) {
        return slice_of(path.p, colon);
    }
    return colon < path.n ? slice_of(path.p + colon + 1, path.n - colon - 1) : SLICE("");
}

static uint64_t operand_kind(const struct entity *e)
{
    const struct row *r = &e->item.row;

    if (!ROW_IS_JOINED(r->kind)) {
        return r->kind;
    }
    return (r->joined & JOINED_CALL) != 0 && !e->as_span ? ROW_REQUEST : r->kind - ROW_JOINED;
}

struct slice operand_text(const struct operand *o, const struct entity *e)
{
    const struct item *item = operand_item(o, e);
    const struct row *r = &item->row;

    switch ((int)o->field->how) {
    case HOW_TRACE:
        return r->trace.n > 0 || r->kind != ROW_REQUEST ? r->trace : r->id;
    case HOW_KIND:
        return slice_str(row_kind_text(operand_kind(e)));
    case HOW_TYPE:
        return r->rpc_method.n > 0                  ? SLICE("tool")
               : (r->flags & ROW_CHAIN) != 0        ? SLICE("chain")
               : operand_kind(e) != ROW_REQUEST     ? slice_str(row_kind_text(operand_kind(e)))
               : (r->flags & ROW_EMBEDS) != 0       ? SLICE("embedding")
               : r->model.n + r->model_asked.n == 0 ? SLICE("span")
                                                    : SLICE("generation");
    case HOW_OWN:
        return o->field->tag == QUERY_TAG_user ? joined_own_user(r) : joined_own_session(r);
    case HOW_ORIGIN:
        return slice_eq(r->source, SLICE("LLM"))     ? SLICE("eval")
               : slice_eq(r->source, SLICE("HUMAN")) ? SLICE("annotation")
                                                     : SLICE("api");
    case HOW_LEVEL:
        return item->n_errors > 0 || operand_is_error(r) ? SLICE("error")
               : r->code.n > 0                           ? SLICE("warning")
               : (r->flags & ROW_DEBUG) != 0             ? SLICE("debug")
                                                         : SLICE("default");
    case HOW_CHILD:
    case HOW_CHILD_ROOT:
    case HOW_CHILD_ROOT_NAME:
        return operand_child(r->child_path, o->field->how);
    case HOW_ENVIRONMENT:
        return r->environment.n > 0 ? r->environment : SLICE("default");
    default:
        return *(const struct slice *)operand_member(o, r);
    }
}

uint64_t operand_number(const struct operand *o, const struct entity *e)
{
    const struct item *item = operand_item(o, e);
    const struct row *r = &item->row;

    switch ((int)o->field->how) {
    case HOW_TOKENS:
        return operand_add(r->input_tokens, r->output_tokens);
    case HOW_COST:
        return row_cost(r);
    case HOW_GATEWAY_COST:
        return item->gateway_pusd;
    case HOW_GATEWAY_CHARGED:
        return item->gateway_pusd + r->markup_pusd;
    case HOW_LIST_COST:
        return row_list_cost(r);
    case HOW_CHARGED:
        return row_charged(r);
    case HOW_TRACED_COST:
        return row_cost(r) - item->gateway_pusd;
    case HOW_CACHE_SAVINGS:
        return row_cache_savings(r);
    case HOW_CACHE_LOSS:
        return row_cache_loss(r);
    case HOW_PAID_TWICE:
        return row_paid_twice(r);
    case HOW_CUT_OFF:
    case HOW_REPEATED:
    case HOW_DELAYED:
    case HOW_MOVED:
    case HOW_REJOINED:
        return (r->marks & operand_mark(o)) != 0;
    case HOW_END:
        return operand_add(r->at_us, r->total_us);
    case HOW_HOUR:
        return r->seen_us - r->seen_us % QUERY_HOUR_US;
    case HOW_DAY:
        return r->seen_us - r->seen_us % (24 * QUERY_HOUR_US);
    case HOW_ERROR:
        return operand_has_error(item);
    case HOW_CALLED:
        return (r->flags & ROW_CALLED) != 0;
    case HOW_FAILED:
        return (r->flags & ROW_FAILED) != 0;
    case HOW_STREAM:
        return (r->flags & ROW_STREAM) != 0;
    case HOW_UNCHARGED:
        return row_is_uncharged(r);
    case HOW_UNPRICED:
        return (r->flags & ROW_UNPRICED) != 0;
    case HOW_USER_INFERRED:
        return (r->flags & ROW_USER_COUNTED) != 0;
    case HOW_CACHE_HIT:
        return (r->flags & ROW_CACHE_HIT) != 0;
    case HOW_ROOT:
        return r->parent.n == 0;
    case HOW_ORPHAN:
        return e->is_orphan;
    case HOW_APP_ROOT:
        return r->parent.n == 0 || (r->flags & ROW_APP_ROOT) != 0;
    case HOW_PUBLIC:
        return (r->flags & ROW_PUBLIC) != 0;
    case HOW_TRACES:
        return item->n_traces;
    case HOW_SPANS:
        return item->n_spans;
    case HOW_ERRORS:
        return item->n_errors;
    default:
        return *(const uint64_t *)operand_member(o, r);
    }
}

uint64_t operand_counted(const struct operand *o, const struct entity *e)
{
    const struct tally *t = &e->repeated;
    const unsigned tag = o->field->tag;

    return operand_number(o, e) - (!operand_is_usage(o)             ? 0
                                   : o->field->how == HOW_TOKENS    ? t->input + t->output
                                   : tag == QUERY_TAG_input_tokens  ? t->input
                                   : tag == QUERY_TAG_output_tokens ? t->output
                                   : tag == QUERY_TAG_cached_tokens ? t->cached
                                                                    : t->traced_pusd);
}

/* --- lists --- */

struct value operand_mixed(struct slice text)
{
    struct value v = {.type = VALUE_TEXT, .decimals = OPERAND_DECIMALS, .text = text};
    bool yes = slice_eq(text, SLICE("true"));

    if (yes || slice_eq(text, SLICE("false"))) {
        v.type = VALUE_NUMBER;
        v.number = yes ? OPERAND_ONE : 0;
    } else if (text.n > 0 && text.n < OPERAND_NUMBER_BYTES &&
               amount_parse_number(text, OPERAND_DECIMALS, &v.number) == 0) {
        v.type = VALUE_NUMBER;
    } else {
        v.number = 0;
    }
    return v;
}

static void values_add(struct operand_values *to, struct slice text, bool mixed)
{
    struct value v = mixed ? operand_mixed(text) : (struct value){.type = VALUE_TEXT, .text = text};

    if (text.n > 0) {
        buf_add(&to->many, &v, sizeof v);
    }
}

static void values_add_json(struct operand_values *to, yyjson_val *v, bool mixed)
{
    size_t n;
    char *json;

    if (yyjson_is_str(v)) {
        values_add(to, json_slice(v), mixed);
    } else if (v != NULL && !yyjson_is_null(v)) {
        json = yyjson_val_write(v, YYJSON_WRITE_ALLOW_INVALID_UNICODE, &n);
        values_add(to, json != NULL ? arena_slice(&to->arena, slice_of(json, n)) : SLICE(""),
                   mixed);
        free(json);
    }
}

static void values_add_entries(struct operand_values *to, yyjson_val *v, bool mixed)
{
    yyjson_val *entry;
    size_t i, n;

    if (!yyjson_is_arr(v)) {
        values_add_json(to, v, mixed);
        return;
    }
    yyjson_arr_foreach(v, i, n, entry)
    {
        values_add_json(to, entry, mixed);
    }
}

/* Keys may contain dots themselves, so the longest key that leads somewhere wins. */
static yyjson_val *values_descend(yyjson_val *object, struct slice path)
{
    yyjson_val *found = yyjson_obj_getn(object, path.p, path.n);

    for (size_t i = path.n; found == NULL && yyjson_is_obj(object) && i-- > 1;) {
        if (path.p[i] == '.') {
            found = values_descend(yyjson_obj_getn(object, path.p, i),
                                   slice_of(path.p + i + 1, path.n - i - 1));
        }
    }
    return found;
}

static void values_of_json(const struct operand *o, struct slice json, struct operand_values *to)
{
    yyjson_val *root, *key, *v;
    size_t i, n;

    if (json.n == 0 || json_parse_loose_raw(json, &to->doc) != 0) {
        to->doc = NULL;
        values_add(to, o->field->how == HOW_LIST ? json : SLICE(""), false);
        return;
    }
    root = yyjson_doc_get_root(to->doc);
    if (o->field->how == HOW_LIST) {
        values_add_entries(to, root, false);
    } else if (o->field->how == HOW_PATH) {
        values_add_entries(to, values_descend(root, o->key), true);
    } else {
        yyjson_obj_foreach(root, i, n, key, v)
        {
            values_add(to, json_slice(key), false);
        }
    }
}

/* A score that has both a number and a label keeps the label as its tag. */
static void values_add_label(struct operand_values *to, struct slice tags)
{
    yyjson_doc *doc;

    if (tags.n > 0 && json_parse_loose_raw(tags, &doc) == 0) {
        struct slice label = json_slice(yyjson_arr_get_first(yyjson_doc_get_root(doc)));
        values_add(to, label.n > 0 ? arena_slice(&to->arena, label) : label, false);
        yyjson_doc_free(doc);
    }
}

/* Like Langfuse, it averages numbers and booleans, but not categories that look like numbers. */
static void values_add_average(struct operand_values *to, const struct item *item,
                               struct slice name)
{
    char text[AMOUNT_TEXT_BYTES];
    i128 sum = 0, n = 0;

    for (const struct row *s = item->scores; s != NULL && s < item->scores + item->n_scores; s++) {
        const struct value v = operand_mixed(slice_eq(s->name, name) ? s->output : SLICE(""));

        if (v.type == VALUE_NUMBER && !slice_eq(s->model_asked, SLICE("CATEGORICAL")) &&
            !slice_eq(s->model_asked, SLICE("TEXT"))) {
            sum += v.number;
            n++;
        }
    }
    if (n > 0) {
        (void)amount_text(sum / n, OPERAND_DECIMALS, text);
        values_add(to, arena_slice(&to->arena, slice_str(text)), true);
    }
}

static void values_of_list(const struct operand *o, const struct item *item,
                           struct operand_values *to)
{
    const struct row *r = &item->row;

    if (o->field->how == HOW_SEARCH) {
/* The parts are binary, and a match in them would reveal our cost. */
#define SEARCH_TEXT(member) values_add(to, &r->member != &r->parts ? r->member : SLICE(""), false);
#define SEARCH_NUM(member)
#define X(tag, type, member) SEARCH_##type(member)
#include "node/telemetry/store/row.def"
#undef X
    } else if (o->field->how == HOW_VALUE) {
        values_add(to, r->output, true);
    } else if (slice_eq(slice_str(o->field->name), SLICE("score_avg."))) {
        values_add_average(to, item, o->key);
    } else if (o->field->how == HOW_SCORE) {
        for (size_t i = 0; i < item->n_scores; i++) {
            if (slice_eq(item->scores[i].name, o->key)) {
                values_add(to, item->scores[i].output, true);
                values_add_label(to, item->scores[i].tags);
            }
        }
    } else {
        values_of_json(o, *(const struct slice *)operand_member(o, r), to);
    }
    to->v = (const struct value *)(const void *)to->many.p;
    to->n = to->many.n / sizeof *to->v;
}

void operand_values(const struct operand *o, const struct entity *e, struct operand_values *ret)
{
    *ret = (struct operand_values){.v = &ret->one, .n = 1};
    buf_init(&ret->many, OPERAND_VALUES_BYTES);
    arena_init(&ret->arena, NULL);
    if (operand_is_number(o)) {
        ret->one = (struct value){
            .type = VALUE_NUMBER, .decimals = operand_decimals(o), .number = operand_number(o, e)};
        ret->n = o->field->how != HOW_OPTIONAL || ret->one.number > 0;
    } else if (o->field->type == OPERAND_TEXT) {
        ret->one = (struct value){.type = VALUE_TEXT, .text = operand_text(o, e)};
        ret->n = ret->one.text.n > 0;
    } else {
        values_of_list(o, operand_item(o, e), ret);
    }
}

void operand_values_end(struct operand_values *v)
{
    yyjson_doc_free(v->doc);
    buf_deinit(&v->many);
    arena_deinit(&v->arena);
}

/* FSM_T_CONDITION: kind u8, name, 0, key -> since, details. */
#include "raft/state/conditions/fsm_condition.h"

#include <string.h>

#include "base/check.h"
#include "base/crypto.h"
#include "base/jsonw.h"
#include "base/levels.h"
#include "raft/state/time/fsm_time.h"

#define CONDITION_REPEAT_MS 3600000

struct condition_key {
    char bytes[1 + NAME_BYTES_MAX + 1 + CMD_CONDITION_KEY_BYTES_MAX];
    size_t n_prefix, n;
};

static struct slice condition_key(struct condition_key *k, enum kind kind, struct slice name,
                                  struct slice key)
{
    ASSERT(name.n <= NAME_BYTES_MAX && key.n <= CMD_CONDITION_KEY_BYTES_MAX);
    k->bytes[0] = (char)kind;
    memcpy(k->bytes + 1, name.p, name.n);
    k->bytes[1 + name.n] = 0;
    k->n_prefix = name.n + 2;
    if (key.n > 0) {
        memcpy(k->bytes + k->n_prefix, key.p, key.n);
    }
    k->n = k->n_prefix + key.n;
    return slice_of(k->bytes, k->n);
}

static int condition_read(struct slice value, struct condition *ret)
{
    struct record_reader r = {value, false};

    ret->since_ms = record_i64(&r);
    ret->details = record_text(&r);
    return record_end(&r);
}

int fsm_condition_bind(void *head, struct slice key, struct slice value)
{
    const size_t end = key.n > 1 ? 1 + slice_find(slice_of(key.p + 1, key.n - 1), 0) : key.n;
    struct condition c;

    (void)head;
    return end < key.n && key.n - end - 1 <= CMD_CONDITION_KEY_BYTES_MAX &&
                   condition_read(value, &c) == 0 && c.since_ms >= 0 &&
                   c.since_ms <= FSM_TIME_MS_MAX
               ? 0
               : Q_EPROTO;
}

static bool condition_of(const struct table_rec *rec, const struct condition_key *k,
                         struct condition *ret)
{
    if (rec == NULL || !slice_starts(table_key(rec), slice_of(k->bytes, k->n_prefix))) {
        return false;
    }
    if (ret != NULL) {
        ret->key = slice_of(table_key(rec).p + k->n_prefix, table_key(rec).n - k->n_prefix);
        (void)condition_read(table_value(rec), ret); /* It was checked when it was stored. */
    }
    return true;
}

bool fsm_condition(const struct fsm *f, enum kind kind, struct slice name, struct slice key,
                   struct condition *ret)
{
    struct condition_key k;

    return name.n <= NAME_BYTES_MAX && key.n <= CMD_CONDITION_KEY_BYTES_MAX &&
           condition_of(table_get(&f->tables[FSM_T_CONDITION], condition_key(&k, kind, name, key)),
                        &k, ret);
}

bool fsm_condition_next(const struct fsm *f, enum kind kind, struct slice name,
                        struct condition *at)
{
    struct condition_key k;

    return name.n <= NAME_BYTES_MAX &&
           condition_of(table_next(&f->tables[FSM_T_CONDITION],
                                   condition_key(&k, kind, name, at->key), at->key.p == NULL),
                        &k, at);
}

bool fsm_condition_next_of_kind(const struct fsm *f, enum kind kind, struct slice *name,
                                struct condition *at)
{
    struct condition_key k;
    const struct table_rec *rec =
        table_next(&f->tables[FSM_T_CONDITION], condition_key(&k, kind, *name, at->key), false);

    if (rec == NULL || table_key(rec).p[0] != (char)kind) {
        return false;
    }
    *name = slice_str(table_key(rec).p + 1); /* fsm_condition_bind() has found its end. */
    if (name->n > NAME_BYTES_MAX) {
        return false;
    }
    (void)condition_key(&k, kind, *name, SLICE(""));
    return condition_of(rec, &k, at);
}

void fsm_condition_put(struct fsm *f, const struct cmd_condition *c)
{
    struct condition_key k;

    buf_add_slice(fsm_key(f), condition_key(&k, c->kind, c->name, c->key));
    buf_add_u64le(fsm_value(f), (uint64_t)f->s.now_ms);
    record_add_text(&f->value, c->details);
    fsm_put(f, FSM_T_CONDITION);
}

void fsm_condition_remove(struct fsm *f, enum kind kind, struct slice name, struct slice key)
{
    struct condition_key k;

    (void)table_remove(&f->tables[FSM_T_CONDITION], condition_key(&k, kind, name, key));
}

static size_t condition_count(const struct fsm *f, enum kind kind, struct slice name)
{
    size_t n = 0;

    for (struct condition c = {0}; fsm_condition_next(f, kind, name, &c);) {
        n++;
    }
    return n;
}

void fsm_condition_apply(struct fsm *f, const struct cmd_condition *c, struct fsm_result *ret)
{
    struct resource r;

    /* A report may arrive after the resource has changed or gone. */
    if (!fsm_get(f, c->kind, c->name, &r) || (c->revision != 0 && c->revision != r.revision) ||
        fsm_condition(f, c->kind, c->name, c->key, NULL) == c->active) {
        return;
    }
    if (!c->active) {
        fsm_condition_remove(f, c->kind, c->name, c->key);
    } else if (condition_count(f, c->kind, c->name) < CONDITIONS_MAX) {
        fsm_condition_put(f, c);
    } else {
        fsm_result_fail(ret, Q_EQUOTA, "too many active conditions");
        return;
    }
    if ((c->event >= EVENT_CONDITION_FIRST && c->event < EVENT_INCIDENT_OPENED) ||
        (c->event == EVENT_KEY_EXPIRING && f->s.level >= KEY_LEVEL_EXPIRING)) {
        ledger_event_condition(f, (enum event_what)c->event, c->name, c->details);
    }
}

void fsm_condition_repeat(struct fsm *f, const struct cmd_condition *c, struct fsm_result *ret)
{
    struct condition_key k;
    struct condition was;

    if (fsm_condition(f, c->kind, c->name, c->key, &was) &&
        f->s.now_ms - was.since_ms >= CONDITION_REPEAT_MS) {
        (void)table_remove(&f->tables[FSM_T_CONDITION],
                           condition_key(&k, c->kind, c->name, c->key));
    }
    fsm_condition_apply(f, c, ret);
}

/* Receivers would otherwise keep the alert open. The event is like that of a group without rows. */
static void condition_resolve_deleted(struct fsm *f, struct slice alert, struct slice details)
{
    struct jsonw_object o;
    struct jsonw *w = jsonw_begin(&o);
    yyjson_val *key, *value;
    yyjson_doc *doc = NULL;
    size_t i, n;

    (void)json_parse_raw_numbers(details, &doc, NULL);
    yyjson_obj_foreach(yyjson_doc_get_root(doc), i, n, key, value)
    {
        if (!yyjson_equals_str(key, "value") && !yyjson_equals_str(key, "count") &&
            !yyjson_equals_str(key, "partial")) {
            jsonw_key_slice(w, json_slice(key));
            jsonw_val(w, value);
        }
    }
    yyjson_doc_free(doc);
    jsonw_key(w, "value");
    jsonw_null(w);
    jsonw_ku64(w, "count", 0);
    jsonw_kstr(w, "reason", "deleted");
    ledger_event_condition(f, EVENT_RESOLVED, alert, jsonw_finish(&o, &f->arena));
}

void fsm_condition_drop(struct fsm *f, enum kind kind, struct slice name)
{
    struct condition_key k;

    for (struct condition c = {0}; fsm_condition_next(f, kind, name, &c);
         c = (struct condition){0}) {
        /* The key of a group that fires is a hash. An alert's other condition is its error. */
        if (kind == KIND_ALERT && c.key.n == SHA256_BYTES &&
            f->s.level >= CONDITION_RESOLVE_LEVEL) {
            condition_resolve_deleted(f, name, c.details);
        }
        (void)table_remove(&f->tables[FSM_T_CONDITION], condition_key(&k, kind, name, c.key));
    }
}

/* --- margins: details --- */

void fsm_margin_write(struct jsonw *w, const struct margin *m)
{
    char text[AMOUNT_TEXT_BYTES];

    jsonw_kslice(w, "provider", m->provider);
    jsonw_kslice(w, "model", m->model);
    jsonw_kstr(w, "key", m->key);
    jsonw_key(w, "margin");
    jsonw_obj(w);
    for (enum unit u = 0; u < UNIT_N_; u++) {
        if (m->amount[u] > 0) {
            jsonw_kstr(w, unit_name(u), amount_text(m->amount[u], unit_decimals(u), text));
        }
    }
    jsonw_obj_end(w);
}

/* An amount that cannot be read is 0. */
static i128 margin_read_amount(yyjson_val *obj, const char *key, int decimals)
{
    i128 amount;

    return amount_parse(json_slice(yyjson_obj_get(obj, key)), decimals, &amount) == 0
               ? i128_max(0, amount)
               : 0;
}

static void margin_read(struct slice provider, const struct condition *c, struct margin *ret)
{
    yyjson_doc *doc = NULL;
    yyjson_val *root;

    *ret = (struct margin){.provider = provider, .model = c->key, .since_ms = c->since_ms};
    if (json_parse_raw_numbers(c->details, &doc, NULL) != 0) {
        return;
    }
    root = yyjson_doc_get_root(doc);
    (void)slice_copy_str(json_slice(yyjson_obj_get(root, "key")), ret->key, sizeof ret->key);
    for (enum unit u = 0; u < UNIT_N_; u++) {
        const i128 amount =
            margin_read_amount(yyjson_obj_get(root, "margin"), unit_name(u), unit_decimals(u));
        ret->amount[u] = u == UNIT_REQUESTS ? 0 : i128_min(amount, MARGIN_AMOUNT_MAX);
    }
    ret->acct = (uint64_t)i128_to_i64_sat(margin_read_amount(root, "account", 0));
    ret->overrun = margin_read_amount(root, "overrun", 0);
    yyjson_doc_free(doc);
}

/* --- margins: reading --- */

/* Advances @c to the next condition of *@provider, or of the providers after it. */
static bool margin_next_condition(const struct fsm *f, struct slice *provider, struct condition *c)
{
    struct resource r = {.name = *provider};

    if (f->tables[FSM_T_CONDITION].n == 0) {
        return false;
    }
    while (r.name.n == 0 || !fsm_condition_next(f, KIND_PROVIDER, r.name, c)) {
        if (!fsm_next(f, KIND_PROVIDER, &r)) {
            return false;
        }
        *c = (struct condition){0};
    }
    *provider = r.name;
    return true;
}

bool fsm_margin_next(const struct fsm *f, struct margin *at)
{
    struct condition c = {.key = at->model};

    if (!margin_next_condition(f, &at->provider, &c)) {
        return false;
    }
    margin_read(at->provider, &c, at);
    return true;
}

bool fsm_margin_get(const struct fsm *f, struct slice provider, struct slice model,
                    struct margin *ret)
{
    struct condition c;

    if (!fsm_condition(f, KIND_PROVIDER, provider, model, &c)) {
        return false;
    }
    margin_read(provider, &c, ret);
    return true;
}

uint64_t fsm_margin_stamp(const struct fsm *f)
{
    return f->tables[FSM_T_CONDITION].hash;
}

/* --- margins: commands --- */

struct cmd fsm_margin_reset_cmd(struct slice provider, struct slice model)
{
    return (struct cmd){
        .type = CMD_CONDITION,
        .condition = {.kind = KIND_PROVIDER, .name = provider, .key = model, .details = SLICE("")}};
}

struct cmd fsm_margin_raise_cmd(const struct margin *m, struct buf *details)
{
    struct cmd c = fsm_margin_reset_cmd(m->provider, m->model);
    char text[AMOUNT_TEXT_BYTES];
    struct jsonw w;

    jsonw_init(&w, details);
    jsonw_obj(&w);
    fsm_margin_write(&w, m);
    if (m->acct != 0) {
        jsonw_kstr(&w, "account", amount_text(m->acct, 0, text));
        jsonw_kstr(&w, "overrun", amount_text(m->overrun, 0, text));
    }
    jsonw_obj_end(&w);
    c.condition.active = true;
    c.condition.details = buf_slice(details);
    return c;
}

static void margin_end(struct fsm *f, struct slice provider, struct slice model)
{
    const struct cmd c = fsm_margin_reset_cmd(provider, model);

    fsm_condition_apply(f, &c.condition, &(struct fsm_result){.status = 0});
}

/* Nodes may report the same overrun at once, so only growth changes anything. */
static void margin_raise(struct fsm *f, const struct cmd_condition *c, struct fsm_result *ret)
{
    struct margin was = {.since_ms = 0}, is;
    bool grows = false;
    struct buf details;
    struct cmd merged;
    uint64_t acct;

    (void)fsm_margin_get(f, c->name, c->key, &was);
    margin_read(c->name, &(struct condition){.key = c->key, .details = c->details}, &is);
    for (size_t u = 0; u < UNIT_N_; u++) {
        grows = grows || is.amount[u] > was.amount[u];
        is.amount[u] = i128_max(is.amount[u], was.amount[u]);
    }
    if (!grows || c->key.n == 0) {
        return;
    }
    margin_end(f, c->name, c->key);
    buf_init(&details, CMD_CONDITION_DETAILS_BYTES_MAX);
    acct = is.acct;
    is.acct = 0;
    merged = fsm_margin_raise_cmd(&is, &details);
    fsm_condition_apply(f, &merged.condition, ret);
    if (fsm_condition(f, KIND_PROVIDER, c->name, c->key, NULL)) {
        ledger_event_margin(f, acct, is.overrun, merged.condition.details);
    }
    buf_deinit(&details);
}

static void margin_reset(struct fsm *f, const struct cmd *c, struct fsm_result *ret)
{
    const struct slice provider = c->condition.name, model = c->condition.key;
    struct fsm_note note;

    if (model.n > 0 ? !fsm_condition(f, KIND_PROVIDER, provider, model, NULL)
                    : !fsm_get(f, KIND_PROVIDER, provider, NULL)) {
        fsm_result_fail(ret, Q_ENOTFOUND, "%.*s%s%.*s has no margin", SLICE_FMT(provider),
                        model.n > 0 ? "/" : "", SLICE_FMT(model));
        return;
    }
    if (model.n > 0) {
        margin_end(f, provider, model);
    } else {
        fsm_condition_drop(f, KIND_PROVIDER, provider);
    }
    if (fsm_note_begin(f, &note, c, "reset_margin", "provider", provider)) {
        jsonw_kslice(&note.w, "model", model);
        fsm_note_end(f, &note);
    }
}

void fsm_margin_apply(struct fsm *f, const struct cmd *c, struct fsm_result *ret)
{
    if (c->condition.active) {
        margin_raise(f, &c->condition, ret);
    } else {
        margin_reset(f, c, ret);
    }
}

void fsm_margin_sweep(struct fsm *f)
{
    struct slice provider = {0};

    if (f->s.level < CMD_LEVEL_MARGINS) {
        return;
    }
    for (struct condition c = {0}; margin_next_condition(f, &provider, &c);) {
        if (f->s.now_ms - c.since_ms >= MARGIN_LIFETIME_MS) {
            c.key = arena_slice(&f->arena, c.key); /* It must outlive its record. */
            margin_end(f, provider, c.key);
        }
    }
}

void fsm_condition_rewind(struct fsm *f, const struct rewind *r)
{
    struct table was = table_clone(&f->tables[FSM_T_CONDITION]);
    struct condition c;

    for (const struct table_rec *rec = table_next(&was, SLICE(""), true); rec != NULL;
         rec = table_next(&was, table_key(rec), false)) {
        if (condition_read(table_value(rec), &c) == 0 && c.since_ms > r->to_ms) {
            buf_add_slice(fsm_key(f), table_key(rec));
            buf_add_u64le(fsm_value(f), (uint64_t)r->to_ms);
            record_add_text(&f->value, c.details);
            fsm_put(f, FSM_T_CONDITION);
        }
    }
    table_deinit(&was);
}

#include "base/litellm/litellm.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/check.h"
#include "base/litellm/dump.h"
#include "base/litellm/litellm_i.h"
#include "base/money.h"
#include "base/spec/convert/mend.h"
#include "base/spec/convert/recommended.h"
#include "base/text/split.h"

#define LITELLM_NAME_BYTES_MAX 48 /* The longest name of a budget or limit. */
#define LITELLM_TABLES_MAX     (512u << 20)

/* --- reading --- */

yyjson_val *litellm_at(yyjson_val *obj, const char *path)
{
    while (obj != NULL && *path != 0) {
        size_t n = strcspn(path, ".");
        obj = yyjson_obj_getn(obj, path, n);
        path += n + (path[n] == '.');
    }
    return obj;
}

struct slice litellm_text(yyjson_val *obj, const char *path)
{
    return field_text(litellm_at(obj, path));
}

struct slice litellm_resolve(struct litellm *l, struct slice text, struct slice *ret_name)
{
    char name[256];
    const char *value;
    yyjson_val *given;

    *ret_name = SLICE("");
    if (!slice_starts(text, SLICE("os.environ/"))) {
        return text;
    }
    text = slice_of(text.p + 11, text.n - 11);
    given = yyjson_obj_getn(litellm_at(l->config, "environment_variables"), text.p, text.n);
    if (given != NULL) {
        return field_text(litellm_take(l, given));
    }
    *ret_name = text;
    value = slice_copy_str(text, name, sizeof name) ? l->from->variable(name) : NULL;
    return value != NULL ? arena_slice(&l->arena, slice_str(value)) : SLICE("");
}

/* --- notes --- */

void litellm_note(struct litellm *l, const char *fmt, ...)
{
    char text[1024];
    va_list args;

    va_start(args, fmt);
    (void)vsnprintf(text, sizeof text, fmt, args);
    va_end(args);
    for (char *c = text; *c != 0; c++) { /* Imported names must not control the terminal. */
        *c = (unsigned char)*c < 0x20 || *c == 0x7f ? '?' : *c;
    }
    buf_add_str(l->notes, text);
    buf_add_u8(l->notes, '\n');
}

bool litellm_first_time(struct litellm *l, struct slice what)
{
    return strmap_put(&l->noted, what, l) == NULL;
}

/* --- writing --- */

static bool litellm_is_plain(char c)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
}

struct slice litellm_name(struct litellm *l, enum kind kind, struct slice wanted)
{
    char text[LITELLM_NAME_BYTES_MAX + 1], key[LITELLM_NAME_BYTES_MAX + 24];
    size_t max = kind == KIND_BUDGET || kind == KIND_LIMIT ? LITELLM_NAME_BYTES_MAX : 40, n = 0;

    for (size_t i = 0; i < wanted.n && n < max; i++) {
        char c = wanted.p[i];
        bool inner = n > 0 && (c == '.' || c == '_' || c == '-');
        if (litellm_is_plain(c) || inner) {
            text[n++] = c;
        } else if (n > 0 && text[n - 1] != '-') {
            text[n++] = '-';
        }
    }
    while (n > 0 && !litellm_is_plain(text[n - 1])) {
        n--;
    }
    if (n == 0) {
        text[n++] = 'x';
    }
    text[n] = 0;
    for (unsigned no = 1;; no++) {
        int len = no == 1 ? snprintf(key, sizeof key, "%c%s", 'a' + (int)kind, text)
                          : snprintf(key, sizeof key, "%c%s-%u", 'a' + (int)kind, text, no);
        struct slice whole = slice_of(key, (size_t)len);
        if (strmap_get(&l->taken, whole) == NULL) {
            (void)strmap_put(&l->taken, whole, l);
            return arena_slice(&l->arena, slice_of(key + 1, whole.n - 1));
        }
    }
}

struct jsonw *litellm_open(struct litellm *l, enum kind kind, struct slice name)
{
    l->open.kind = kind;
    l->open.name = name;
    l->open.before = l->out;
    l->open.from = l->out.out->n;
    jsonw_obj(&l->out);
    jsonw_kstr(&l->out, "kind", kind_name(kind));
    jsonw_kslice(&l->out, "name", name);
    jsonw_key(&l->out, "spec");
    l->open.spec_from = l->out.out->n;
    jsonw_obj(&l->out);
    return &l->out;
}

/* Validates the spec that was just written, as a node would. */
static int litellm_check(struct litellm *l, struct errmsg *err)
{
    const struct buf *out = l->out.out;
    struct arena arena;
    struct buf mended;
    struct spec spec;
    int rv;

    arena_init(&arena, NULL);
    buf_init(&mended, 2 * SPEC_BYTES_MAX);
    mend_resource(l->open.kind, slice_of(out->p + l->open.spec_from, out->n - l->open.spec_from),
                  &mended);
    rv = spec_parse_new(l->open.kind, l->open.name, buf_slice(&mended), &arena, &spec, err);
    buf_deinit(&mended);
    arena_deinit(&arena);
    return rv;
}

/* Adds the recommended settings to the spec that was just written, and notes each one once. */
static void litellm_recommend(struct litellm *l)
{
    struct buf *out = l->out.out, report;
    struct slice spec = slice_of(out->p + l->open.spec_from, out->n - l->open.spec_from);

    buf_init(&report, SPEC_BYTES_MAX);
    spec = recommended_add(l->open.kind, spec, CMD_LEVEL, &l->arena, &report);
    if (report.n > 0) {
        out->n = l->open.spec_from;
        buf_add_slice(out, spec);
    }
    for (struct slice rest = buf_slice(&report); rest.n > 0;) {
        const struct slice line = slice_trim(split_next(&rest, '\n'));

        if (litellm_first_time(l, line)) {
            litellm_note(l, "recommended, and set on %s: %.*s", kind_plural(l->open.kind),
                         SLICE_FMT(line));
        }
    }
    buf_deinit(&report);
}

void litellm_discard(struct litellm *l)
{
    l->out = l->open.before;
    l->out.out->n = l->open.from;
}

bool litellm_close(struct litellm *l)
{
    enum kind kind = l->open.kind;
    bool can_drop = kind == KIND_BUDGET || kind == KIND_LIMIT || kind == KIND_MODEL;
    struct errmsg err = {{0}};

    jsonw_obj_end(&l->out);
    litellm_recommend(l);
    /* Keys, providers and MCP servers contain secrets, which only a node can validate. */
    if (kind != KIND_KEY && kind != KIND_PROVIDER && kind != KIND_MCP_SERVER &&
        litellm_check(l, &err) != 0) {
        litellm_note(l, "%s %.*s: %s: %s", kind_name(kind), SLICE_FMT(l->open.name), err.text,
                     can_drop ? "skipped" : "fix it before you apply the file");
        if (can_drop) {
            litellm_discard(l);
            return false;
        }
    }
    jsonw_obj_end(&l->out);
    return true;
}

void litellm_put(struct jsonw *w, const char *key, struct slice value)
{
    if (value.n > 0) {
        jsonw_kslice(w, key, value);
    }
}

/* --- budgets and limits --- */

/* Converts a budget_duration to a window, or returns NULL. Common durations such as "30d" reset at
 * calendar boundaries, as they do in LiteLLM. "" never resets. */
static const char *litellm_window(struct litellm *l, struct slice duration)
{
    static const struct {
        const char *theirs, *ours;
    } usual[] = {{"", "once"},        {"1h", "hour"},     {"60m", "hour"},  {"1d", "day"},
                 {"24h", "day"},      {"7d", "week"},     {"1w", "week"},   {"30d", "month"},
                 {"1mo", "month"},    {"hourly", "hour"}, {"daily", "day"}, {"weekly", "week"},
                 {"monthly", "month"}};
    struct slice months = slice_of(duration.p, duration.n > 2 ? duration.n - 2 : 0);
    uint64_t n = 0;

    for (size_t i = 0; i < ARRAY_LEN(usual); i++) {
        if (slice_eq(duration, slice_str(usual[i].theirs))) {
            return usual[i].ours;
        }
    }
    if (slice_ends(duration, SLICE("mo")) && scan_u64(months, 12, &n) == 0 && n > 0) {
        return arena_printf(&l->arena, "rolling %ud", (unsigned)n * 30);
    }
    if (slice_ends(duration, SLICE("w")) &&
        scan_u64(slice_of(duration.p, duration.n - 1), 52, &n) == 0 && n > 0) {
        return arena_printf(&l->arena, "rolling %ud", (unsigned)n * 7);
    }
    if (scan_duration_ms(duration, &n) == 0 && n > 0 && n % 60000 == 0) {
        return arena_printf(&l->arena, "rolling %.*s", SLICE_FMT(duration));
    }
    return NULL;
}

static void litellm_add_match(struct jsonw *w, const struct litellm_match *m)
{
    jsonw_key(w, "match");
    jsonw_obj(w);
    for (size_t i = 0; i < ARRAY_LEN(m->of); i++) {
        if (m->of[i].value.n > 0) {
            jsonw_kslice(w, m->of[i].key, m->of[i].value);
        }
    }
    jsonw_obj_end(w);
}

static void litellm_budget(struct litellm *l, struct slice owner, const struct litellm_match *m,
                           const struct litellm_limits *b)
{
    const char *every = litellm_window(l, b->duration);
    char text[AMOUNT_TEXT_BYTES], spent[AMOUNT_TEXT_BYTES];
    struct slice name, unset;
    struct jsonw *w;
    i128 limit, used = 0;

    if (amount_parse_number(litellm_resolve(l, b->max_budget, &unset), 6, &limit) != 0 ||
        limit < 0 || every == NULL) {
        litellm_note(l, "%.*s: cannot parse the budget \"%.*s\" per \"%.*s\": skipped",
                     SLICE_FMT(owner), SLICE_FMT(b->max_budget), SLICE_FMT(b->duration));
        return;
    }
    name = litellm_name(l, KIND_BUDGET,
                        slice_str(arena_printf(&l->arena, "%.*s-%.7s", SLICE_FMT(owner), every)));
    w = litellm_open(l, KIND_BUDGET, name);
    litellm_add_match(w, m);
    jsonw_kstr(w, "unit", "usd");
    jsonw_key(w, "limit");
    jsonw_raw(w, slice_str(amount_text(limit, 6, text)));
    jsonw_key(w, "window");
    jsonw_obj(w);
    jsonw_kstr(w, "every", every);
    jsonw_obj_end(w);
    if (litellm_close(l) && amount_parse_number(b->spent, 6, &used) == 0 && used > 0) {
        litellm_note(l,
                     "budget %.*s starts at 0; to carry over what was spent, run: quoratectl "
                     "budget adjust %.*s -%susd --reason import",
                     SLICE_FMT(name), SLICE_FMT(name), amount_text(used, 6, spent));
    }
}

bool litellm_rate(struct litellm *l, struct slice text, uint64_t *ret)
{
    struct slice unset, value = litellm_resolve(l, text, &unset);
    char *digits = arena_alloc(&l->arena, value.n + 1);
    size_t n = 0;
    i128 v;

    for (size_t i = 0; i < value.n; i++) {
        digits[n] = value.p[i];
        n += value.p[i] != '_';
    }
    if (amount_parse_number(slice_of(digits, n), 0, &v) != 0 || v < 0 || v > RATES_MAX) {
        return false;
    }
    *ret = (uint64_t)v;
    return true;
}

void litellm_add_limits(struct litellm *l, struct slice owner, const struct litellm_match *m,
                        const struct litellm_limits *b)
{
    const struct {
        const char *key;
        struct slice value;
    } rates[] = {{"requests_per_minute", b->rpm},
                 {"tokens_per_minute", b->tpm},
                 {"concurrency", b->parallel}};
    struct jsonw *w = NULL;
    uint64_t n;

    if (b->max_budget.n > 0) {
        litellm_budget(l, owner, m, b);
    }
    for (size_t i = 0; i < ARRAY_LEN(rates); i++) {
        if (rates[i].value.n == 0) {
            continue;
        }
        if (!litellm_rate(l, rates[i].value, &n)) {
            litellm_note(l, "%.*s: cannot parse the rate limit \"%.*s\": skipped", SLICE_FMT(owner),
                         SLICE_FMT(rates[i].value));
            continue;
        }
        if (w == NULL) {
            const char *name = arena_printf(&l->arena, "%.*s-rate", SLICE_FMT(owner));
            w = litellm_open(l, KIND_LIMIT, litellm_name(l, KIND_LIMIT, slice_str(name)));
            litellm_add_match(w, m);
        }
        jsonw_ku64(w, rates[i].key, n);
    }
    if (w != NULL) {
        litellm_close(l);
    }
}

/* --- entry point --- */

static int litellm_read_dump(struct litellm *l, yyjson_doc **ret, struct errmsg *err)
{
    struct buf json;
    int rv;

    buf_init(&json, LITELLM_TABLES_MAX);
    rv = dump_parse(l->from->dump, SLICE("LiteLLM_"), &json, err);
    if (rv == 0 && (json.full || json_parse_loose(buf_slice(&json), ret) != 0)) {
        errmsg_set(err, "cannot parse its tables");
        rv = Q_EINVAL;
    }
    buf_deinit(&json);
    if (rv != 0) {
        errmsg_wrap(err, "the dump");
        return rv;
    }
    l->tables = yyjson_doc_get_root(*ret);
    if (yyjson_obj_size(l->tables) == 0) {
        errmsg_set(err, "the dump has no LiteLLM tables; create it with pg_dump --data-only, in "
                        "plain text format");
        return Q_EINVAL;
    }
    return 0;
}

int litellm_read(const struct litellm_source *from, struct buf *resources, struct buf *notes,
                 struct errmsg *err)
{
    struct litellm l = {.from = from, .notes = notes};
    yyjson_doc *config = NULL, *tables = NULL;
    int rv = json_parse_raw_numbers(from->config, &config, err);

    arena_init(&l.arena, NULL);
    strmap_init(&l.taken);
    strmap_init(&l.noted);
    l.config = yyjson_doc_get_root(config);
    if (rv == 0 && litellm_at(l.config, "model_list") == NULL &&
        litellm_at(l.config, "mcp_servers") == NULL &&
        litellm_at(l.config, "general_settings") == NULL) {
        errmsg_set(err, "this is not a LiteLLM configuration: it has no model_list");
        rv = Q_EINVAL;
    }
    if (rv == 0 && from->dump.n > 0) {
        rv = litellm_read_dump(&l, &tables, err);
    }
    if (rv == 0) {
        jsonw_init(&l.out, resources);
        jsonw_arr(&l.out);
        litellm_begin_marks(&l);
        litellm_models(&l);
        litellm_guardrails(&l);
        litellm_mcp_servers(&l);
        litellm_people(&l);
        litellm_budgets(&l);
        litellm_note_unused(&l);
        jsonw_arr_end(&l.out);
    }
    yyjson_doc_free(config);
    yyjson_doc_free(tables);
    strmap_deinit(&l.taken);
    strmap_deinit(&l.noted);
    arena_deinit(&l.arena);
    return rv;
}

#include "client/cmd/edit/changes.h"

#include <ctype.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/mem.h"
#include "base/money.h"
#include "base/text/split.h"
#include "client/cmd/cmd.h"
#include "client/update/flag.h"

#define CHANGES_AHEAD_MS_MAX (100ull * 366 * 86400000)

static struct change **changes_end(struct changes *c)
{
    struct change **end = &c->first;

    while (*end != NULL) {
        end = &(*end)->next;
    }
    return end;
}

static void changes_add(struct changes *c, enum kind kind, enum assign_op op, struct slice path,
                        struct slice value)
{
    const struct change change = {.kind = kind,
                                  .assign = {op, arena_slice(&c->arena, path),
                                             slice_of(arena_strdup(&c->arena, value), value.n)}};

    *changes_end(c) = arena_dup(&c->arena, &change, sizeof change);
}

void changes_add_text(struct changes *c, enum kind kind, const char *path, const char *text)
{
    changes_add(c, kind, ASSIGN_VERBATIM, slice_str(path), slice_str(text));
}

struct change *changes_find(const struct changes *c, enum kind kind, const char *field)
{
    for (struct change *one = c->first; one != NULL; one = one->next) {
        struct slice path = one->assign.path;
        if (one->kind == kind && (field == NULL || slice_eq(path, slice_str(field)) ||
                                  slice_eq(split_next(&path, '.'), slice_str(field)))) {
            return one;
        }
    }
    return NULL;
}

static int changes_add_file(struct changes *c, enum kind kind, struct slice path, const char *file)
{
    const bool is_stdin = strcmp(file, "-") == 0;
    struct buf input;
    struct slice text;
    int rc;

    if (is_stdin && c->has_read_stdin) {
        return cli_fail(CLI_USAGE, "only one field can be read from stdin");
    }
    c->has_read_stdin = c->has_read_stdin || is_stdin;
    rc = cli_read_file(file, SPEC_BYTES_MAX, &input);
    text = buf_slice(&input);
    while (slice_ends(text, SLICE("\n")) || slice_ends(text, SLICE("\r"))) {
        text.n--;
    }
    if (rc == CLI_OK && text.n == 0) {
        rc = cli_fail(CLI_USAGE, "%s is empty", is_stdin ? "stdin" : file);
    } else if (rc == CLI_OK) {
        changes_add(c, kind, ASSIGN_VERBATIM, path, text);
    }
    mem_wipe(input.p, input.n);
    buf_deinit(&input);
    return rc;
}

/* --- flags --- */

static bool changes_is_word(struct slice text)
{
    for (size_t i = 0; i < text.n; i++) {
        if (!isalpha((unsigned char)text.p[i]) && text.p[i] != '_') {
            return false;
        }
    }
    return true;
}

/* Reads "500usd/month", in which the unit and the period are optional. */
static int changes_add_amount(struct changes *c, const char *text)
{
    const bool has_dollar = text[0] == '$';
    const struct slice limit =
        slice_of(text + has_dollar, strspn(text + has_dollar, "0123456789."));
    struct slice every = slice_str(limit.p + limit.n);
    const struct slice unit = slice_trim(split_next(&every, '/'));
    i128 amount;

    /* A shell turns $500 into 00, which must not become a budget of nothing. */
    if (amount_parse(limit, unit_decimals(UNIT_USD), &amount) != 0 ||
        (limit.p[0] == '0' && isdigit((unsigned char)limit.p[1])) ||
        (amount == 0 && unit.n == 0 && !has_dollar) || (has_dollar && unit.n > 0) ||
        !changes_is_word(unit) || !changes_is_word(every) ||
        slice_ends(slice_str(text), SLICE("/"))) {
        return cli_fail(CLI_USAGE, "--budget must be AMOUNT/PERIOD, such as 500usd/month, not '%s'",
                        text);
    }
    changes_add(c, KIND_BUDGET, ASSIGN_SET, SLICE("limit"), limit);
    if (has_dollar || unit.n > 0) {
        changes_add(c, KIND_BUDGET, ASSIGN_SET, SLICE("unit"), has_dollar ? SLICE("usd") : unit);
    }
    if (every.n > 0) {
        changes_add(c, KIND_BUDGET, ASSIGN_SET, SLICE("window.every"), every);
    }
    return CLI_OK;
}

/* A flag replaces a list, and repeating it adds to the new one. A switch only adds its item. */
static void changes_add_items(struct changes *c, const struct flag *f, const char *text)
{
    const char separator = assign_may_nest(slice_str(text)) ? 0 : ',';
    const struct slice path = slice_str(f->path);
    bool replaces = f->implied == NULL;

    for (const struct change *one = c->first; one != NULL; one = one->next) {
        replaces = replaces && !slice_eq(one->assign.path, path);
    }
    if (replaces) {
        changes_add(c, f->kind, ASSIGN_SET, path, SLICE("[]"));
    }
    for (struct slice rest = slice_str(text), item; split_next_trimmed(&rest, separator, &item);) {
        if (slice_eq(path, SLICE("checks")) && slice_eq(item, SLICE("pii"))) {
            item = SLICE("{type: pii, action: redact}"); /* By default, an address would block. */
        }
        item.n -= field_is_word("alerts thresholds", path) && slice_ends(item, SLICE("%"));
        if (!slice_eq(item, SLICE("[]"))) {
            changes_add(c, f->kind, ASSIGN_APPEND, path, item);
        }
    }
}

static int changes_add_plain(struct changes *c, const struct flag *f, struct slice name,
                             const char *text)
{
    const enum field_type type = f->field != NULL ? f->field->type : FIELD_MAP;
    char time[CIVIL_TEXT_BYTES];
    uint64_t ms;

    if (strcmp(text, "@-") == 0) {
        return changes_add_file(c, f->kind, slice_str(f->path), "-");
    }
    if (type == FIELD_COUNT && !isdigit((unsigned char)text[0])) {
        return cli_fail(CLI_USAGE, "--%.*s: expected a whole number, not '%s'", SLICE_FMT(name),
                        text);
    }
    if (type == FIELD_LIST) {
        changes_add_items(c, f, text);
    } else if (type == FIELD_TIME && scan_duration_ms(slice_str(text), &ms) == 0 &&
               ms <= CHANGES_AHEAD_MS_MAX) {
        civil_text(clock_wall_ms(clock_system()) + (int64_t)ms, time);
        changes_add_text(c, f->kind, f->path, time);
    } else if (type == FIELD_BOOL || type == FIELD_COUNT || type == FIELD_SIZE ||
               type == FIELD_OBJECT || type == FIELD_MAP ||
               ((f->field->flags & FIELD_SEVERAL) != 0 && text[0] == '[')) {
        changes_add(c, f->kind, ASSIGN_SET, slice_str(f->path), slice_str(text));
    } else {
        changes_add_text(c, f->kind, f->path, text);
    }
    return CLI_OK;
}

static int changes_add_variable(struct changes *c, const struct flag *f, const char *name)
{
    struct buf json;
    struct jsonw w;

    if (strchr(name, ',') != NULL) {
        return cli_fail(CLI_USAGE, "%s takes one variable; for several credentials, set api_keys",
                        f->path);
    }
    buf_init(&json, SPEC_BYTES_MAX);
    jsonw_init(&w, &json);
    cmd_write_key_variable(&w, name);
    changes_add(c, f->kind, ASSIGN_SET, slice_str(f->path), buf_slice(&json));
    mem_wipe(json.p, json.n);
    buf_deinit(&json);
    return CLI_OK;
}

static int changes_add_value(struct changes *c, const struct flag *f, struct slice name,
                             const char *text)
{
    const char *slash = strchr(text, '/');

    switch (f->form) {
    case FLAG_AMOUNT:
        return changes_add_amount(c, text);
    case FLAG_PRICE:
        changes_add(c, f->kind, ASSIGN_VERBATIM, slice_str(f->path),
                    slice_of(text, strcspn(text, "/")));
        changes_add_text(c, f->kind, "output_usd_per_mtok", slash != NULL ? slash + 1 : text);
        return CLI_OK;
    case FLAG_ENV:
        return changes_add_variable(c, f, text);
    case FLAG_FILE:
        return changes_add_file(c, f->kind, slice_str(f->path), text);
    case FLAG_SLACK:
        changes_add_text(c, f->kind, "format", "slack");
        break;
    case FLAG_PLAIN:
        break;
    }
    return changes_add_plain(c, f, name, text);
}

/* Refuses @change if another flag has already given its field another value. */
static int changes_check_conflict(const struct changes *c, const struct change *change)
{
    for (const struct change *other = c->first; other != change; other = other->next) {
        if (other->kind != change->kind || other->flag.n == 0 ||
            change->assign.op == ASSIGN_APPEND ||
            !slice_eq(other->assign.path, change->assign.path) ||
            slice_eq(other->assign.value, change->assign.value)) {
            continue;
        }
        return slice_eq(other->flag, change->flag)
                   ? cli_fail(CLI_USAGE, "--%.*s was given more than once", SLICE_FMT(other->flag))
                   : cli_fail(CLI_USAGE, "--%.*s and --%.*s contradict each other; remove one",
                              SLICE_FMT(other->flag), SLICE_FMT(change->flag));
    }
    return CLI_OK;
}

int changes_add_flag(struct changes *c, struct slice name, const char *value)
{
    struct change **added = changes_end(c);
    struct flag f;
    const bool is_known = flag_find(c->kind, name, &f);
    int rc;

    ASSERT(is_known);
    if (f.kind == KIND_BUDGET && value != NULL && slice_eq(name, SLICE("per")) &&
        field_is_word("hour day week month quarter year", slice_str(value))) {
        return changes_add_flag(c, SLICE("period"), value);
    }
    if (value != NULL && f.implied != NULL && strcmp(f.implied, "true") != 0) {
        return cli_fail(CLI_USAGE, "--%.*s does not take a value", SLICE_FMT(name));
    }
    rc = changes_add_value(c, &f, name, value != NULL ? value : f.implied);
    for (struct change *one = *added; one != NULL && rc == CLI_OK; one = one->next) {
        one->flag = name;
        rc = changes_check_conflict(c, one);
    }
    return rc;
}

/* --- arguments --- */

/* Returns the flag that a bare @word is the value of, or NULL. */
static const char *changes_flag_of(enum kind kind, const char *word)
{
    if (kind == KIND_BUDGET && (isdigit((unsigned char)word[0]) || word[0] == '$')) {
        return "budget";
    }
    if (kind == KIND_GUARDRAIL && field_is_word("block redact log", slice_str(word))) {
        return "action";
    }
    return kind == KIND_GUARDRAIL && field_is_word("pii secrets", slice_str(word)) ? "check" : NULL;
}

bool changes_is_change(enum kind kind, const char *word)
{
    const bool may_lack_name = kind == KIND_BUDGET || kind == KIND_LIMIT || kind == KIND_KEY;

    return (may_lack_name && strchr(word, '=') != NULL) ||
           (kind == KIND_BUDGET && changes_flag_of(kind, word) != NULL &&
            strchr(word, '/') != NULL);
}

static int changes_add_word(struct changes *c, const char *word, unsigned number)
{
    const char *flag = changes_flag_of(c->kind, word);
    struct errmsg err = {{0}};
    struct assign a;

    if (flag != NULL) {
        return changes_add_flag(c, slice_str(flag), word);
    }
    if (assign_parse(slice_str(word), &a, &err) != 0) {
        return cli_fail(CLI_USAGE, "change %u: %s", number, err.text);
    }
    if (a.op == ASSIGN_VERBATIM) {
        return changes_add_file(c, c->kind, a.path, "-");
    }
    changes_add(c, c->kind, a.op, a.path, a.value);
    return CLI_OK;
}

int changes_init(struct changes *c, enum kind kind, const struct args *args, unsigned from)
{
    int rc = CLI_OK;

    *c = (struct changes){.kind = kind};
    arena_init(&c->arena, NULL);
    for (unsigned i = 0; i < args->n_fields && rc == CLI_OK; i++) {
        rc = changes_add_flag(c, args->fields[i].name, args->fields[i].value);
    }
    for (unsigned i = from; i < args->n_words && rc == CLI_OK; i++) {
        rc = changes_add_word(c, args->words[i], i - from + 1);
    }
    return rc;
}

void changes_deinit(struct changes *c)
{
    for (struct change *one = c->first; one != NULL; one = one->next) {
        mem_wipe((char *)one->assign.value.p, one->assign.value.n);
    }
    arena_deinit(&c->arena);
}

/* --- applying --- */

static long changes_percent(yyjson_mut_val *v)
{
    return yyjson_mut_is_raw(v) ? strtol(yyjson_mut_get_raw(v), NULL, 10) : LONG_MAX;
}

/* A budget's thresholds must rise, wherever one was added. */
static void changes_sort_alerts(yyjson_mut_val *list)
{
    for (size_t i = 1; i < yyjson_mut_arr_size(list); i++) {
        yyjson_mut_val *item = yyjson_mut_arr_remove(list, i);
        size_t at = 0;
        while (at < i && changes_percent(yyjson_mut_arr_get(list, at)) <= changes_percent(item)) {
            at++;
        }
        (void)yyjson_mut_arr_insert(list, item, at);
    }
}

static int changes_apply_to_checks(struct assign a, yyjson_mut_doc *doc, yyjson_mut_val *spec,
                                   struct errmsg *err)
{
    const struct field *checks = field_find(kind_table(KIND_GUARDRAIL), SLICE("checks"));
    yyjson_mut_val *check;
    size_t i, n;
    int rv = 0;

    a.path = slice_of(a.path.p + strlen(FLAG_EVERY_CHECK), a.path.n - strlen(FLAG_EVERY_CHECK));
    yyjson_mut_arr_foreach(yyjson_mut_obj_get(spec, "checks"), i, n, check)
    {
        if (yyjson_mut_is_obj(check)) {
            rv = rv != 0 ? rv : assign_apply(&a, checks->item->table, doc, check, err);
        } else {
            errmsg_set(err, "checks: write each check as an object, or the list as pii,secrets");
            rv = Q_EINVAL;
        }
    }
    return rv;
}

static bool changes_is_for_checks(const struct change *one)
{
    return one->kind == KIND_GUARDRAIL && slice_starts(one->assign.path, SLICE(FLAG_EVERY_CHECK));
}

int changes_apply(const struct changes *c, enum kind kind, yyjson_mut_doc *doc,
                  yyjson_mut_val *spec, struct errmsg *err)
{
    int rv = 0;

    for (const struct change *one = c->first; one != NULL && rv == 0; one = one->next) {
        if (one->kind == kind && !changes_is_for_checks(one)) {
            rv = assign_apply(&one->assign, kind_table(kind), doc, spec, err);
        }
    }
    /* --action may be written before --check. */
    for (const struct change *one = c->first; one != NULL && rv == 0; one = one->next) {
        if (changes_is_for_checks(one)) {
            rv = changes_apply_to_checks(one->assign, doc, spec, err);
        }
    }
    changes_sort_alerts(yyjson_mut_obj_get(spec, kind == KIND_ALERT ? "thresholds" : "alerts"));
    return rv;
}

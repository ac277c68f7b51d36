#include "client/reconcile/findings.h"

#include <stdio.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/jsonw.h"
#include "base/text/split.h"
#include "client/table.h"

#define FINDINGS_DATE_BYTES  10
#define FINDINGS_MINOR_PARTS 100 /* A day with less of a line than this is not named in a table. */

/* A team's cost before and after closing. */
struct findings_team {
    i128 recorded_pusd, correction_pusd;
};

static void findings_usd(struct jsonw *w, const char *key, i128 pusd)
{
    char text[AMOUNT_TEXT_BYTES];

    jsonw_kstr(w, key, amount_text(pusd, EXACT_DECIMALS, text));
}

static void findings_cents(struct jsonw *w, const char *key, i128 pusd, bool is_signed)
{
    char text[AMOUNT_TEXT_BYTES];

    jsonw_kstr(w, key, exact_cents(pusd, is_signed, text));
}

static void findings_optional(struct jsonw *w, const char *key, struct slice text)
{
    if (text.n > 0) {
        jsonw_kslice(w, key, text);
    }
}

static struct slice findings_date(const struct findings *f, unsigned day,
                                  char out[CIVIL_TEXT_BYTES])
{
    civil_text((f->bill->start_ms / BILLED_DAY_MS + day) * BILLED_DAY_MS, out);
    return slice_of(out, FINDINGS_DATE_BYTES);
}

static void findings_providers(struct jsonw *w, const struct findings *f)
{
    struct slice rest = f->providers, name;

    jsonw_karr(w, "providers");
    while (split_next_trimmed(&rest, ',', &name)) {
        jsonw_slice(w, name);
    }
    jsonw_arr_end(w);
}

static void findings_corrections(struct jsonw *w, const struct findings *f)
{
    jsonw_karr(w, "corrections");
    for (const struct correction *c = f->corrections; c != NULL; c = c->next) {
        if (c->pusd == 0) {
            continue;
        }
        jsonw_obj(w);
        jsonw_kstr(w, "kind", c->kind);
        findings_usd(w, "amount_usd", c->pusd);
        jsonw_kslice(w, "team", c->team);
        findings_optional(w, "provider", c->provider);
        findings_optional(w, "model", c->model);
        jsonw_kstr(w, "note", c->note);
        jsonw_obj_end(w);
    }
    jsonw_arr_end(w);
}

static void findings_currency(struct jsonw *w, const struct billed *bill)
{
    char text[AMOUNT_TEXT_BYTES];

    if (bill->currency[0] != 0 && bill->rate > 0) {
        jsonw_kstr(w, "currency", bill->currency);
        findings_usd(w, "total", exact_round(bill->foreign_total, EXACT_CENT));
        jsonw_kstr(w, "rate", amount_text(bill->rate, BILLED_RATE_DECIMALS, text));
    }
}

void findings_add_invoice(struct buf *out, const struct findings *f, const char *id, bool replace)
{
    struct jsonw w;

    jsonw_init_obj(&w, out);
    jsonw_kstr(&w, "invoice_id", id);
    findings_providers(&w, f);
    jsonw_kbool(&w, "recovered", f->ledger->presumed_pusd != 0 && !f->is_additional);
    if (f->is_additional) {
        jsonw_kbool(&w, "additional", true);
    }
    findings_currency(&w, f->bill);
    jsonw_kbool(&w, "replace", replace);
    findings_usd(&w, "amount_usd", f->variance->billed_pusd);
    findings_usd(&w, "ledger_usd", f->variance->ledger_pusd);
    findings_corrections(&w, f);
    jsonw_obj_end(&w);
}

/* --- JSON --- */

static void findings_line(struct jsonw *w, const struct findings *f,
                          const struct variance_line *line)
{
    char date[CIVIL_TEXT_BYTES];

    jsonw_obj(w);
    jsonw_kstr(w, "cause", variance_cause_name(line->cause));
    findings_usd(w, "amount_usd", line->pusd);
    findings_optional(w, "model", line->model);
    findings_optional(w, "token_kind", slice_str(line->token_kind != NULL ? line->token_kind : ""));
    findings_optional(w, "api_key_id", line->api_key);
    jsonw_kstr(w, "detail", line->detail);
    jsonw_karr(w, "days");
    for (unsigned day = 0; f->variance->has_days && day < BILLED_DAYS; day++) {
        if (exact_round(line->days[day], EXACT_CENT) != 0) {
            jsonw_obj(w);
            jsonw_kslice(w, "day", findings_date(f, day, date));
            findings_usd(w, "amount_usd", exact_round(line->days[day], EXACT_CENT));
            jsonw_obj_end(w);
        }
    }
    jsonw_arr_end(w);
    jsonw_obj_end(w);
}

void findings_add_json(struct jsonw *w, const struct findings *f)
{
    const struct variance *v = f->variance;
    char time[CIVIL_TEXT_BYTES];

    jsonw_kstr(w, "month", f->month);
    findings_providers(w, f);
    jsonw_kstr(w, "source", f->source);
    civil_text(f->bill->start_ms, time);
    jsonw_kstr(w, "billed_from", time);
    civil_text(f->bill->end_ms, time);
    jsonw_kstr(w, "billed_until", time);
    findings_currency(w, f->bill);
    findings_usd(w, "billed_usd", v->billed_pusd);
    findings_usd(w, "ledger_usd", v->ledger_pusd);
    findings_usd(w, "difference_usd", v->billed_pusd - v->ledger_pusd);
    jsonw_karr(w, "lines");
    for (size_t i = 0; i < v->n_lines; i++) {
        findings_line(w, f, v->lines[i]);
    }
    jsonw_arr_end(w);
    findings_corrections(w, f);
    jsonw_karr(w, "notes");
    for (size_t i = 0; i < f->bill->n_notes; i++) {
        jsonw_str(w, f->bill->notes[i]);
    }
    jsonw_arr_end(w);
}

/* --- tables --- */

/* Writes the first and the last day of a line, such as "11-03..11-17". */
static void findings_days(struct jsonw *w, const struct findings *f,
                          const struct variance_line *line)
{
    char dates[2][CIVIL_TEXT_BYTES], text[2 * CIVIL_TEXT_BYTES];
    unsigned first = BILLED_DAYS, last = 0;
    const size_t year = strlen("2026-");

    for (unsigned day = 0; f->variance->has_days && day < BILLED_DAYS; day++) {
        if ((line->days[day] < 0) == (line->pusd < 0) &&
            exact_abs(line->days[day]) > exact_abs(line->pusd) / FINDINGS_MINOR_PARTS) {
            first = first < day ? first : day;
            last = day;
        }
    }
    if (first < BILLED_DAYS) {
        (void)snprintf(text, sizeof text, "%.5s..%.5s", findings_date(f, first, dates[0]).p + year,
                       findings_date(f, last, dates[1]).p + year);
        jsonw_kslice(w, "days", slice_of(text, first == last ? strlen("11-03") : strlen(text)));
    }
}

/* The rounding makes up for the rounded ledger, so that the printed amounts add up too. */
static void findings_line_rows(struct jsonw *w, const struct findings *f, struct arena *arena)
{
    const struct variance *v = f->variance;

    for (size_t i = 0; i < v->n_lines; i++) {
        const struct variance_line *line = v->lines[i];
        const i128 pusd =
            line->pusd + (line->cause == VARIANCE_ROUNDING
                              ? v->ledger_pusd - exact_round(v->ledger_pusd, EXACT_CENT)
                              : 0);

        if (pusd == 0) {
            continue;
        }
        jsonw_obj(w);
        findings_cents(w, "usd", pusd, true);
        jsonw_kstr(w, "cause", variance_cause_name(line->cause));
        jsonw_kslice(w, "model", line->model);
        findings_days(w, f, line);
        jsonw_kstr(w, "detail",
                   arena_printf(arena, "%s%s%.*s", line->detail, line->api_key.n > 0 ? ": " : "",
                                SLICE_FMT(line->api_key)));
        jsonw_obj_end(w);
    }
}

static struct findings_team *findings_team(struct strmap *teams, struct slice name,
                                           struct arena *arena)
{
    struct findings_team *team = strmap_get(teams, name);

    if (team == NULL) {
        team = arena_zalloc(arena, sizeof *team);
        (void)strmap_put(teams, name, team);
    }
    return team;
}

static void findings_team_rows(struct jsonw *w, const struct findings *f, struct arena *arena)
{
    const struct strmap_entry *e;
    struct strmap teams;

    strmap_init(&teams);
    for (const struct recorded_use *use = f->ledger->uses; use != NULL; use = use->next) {
        findings_team(&teams, use->team, arena)->recorded_pusd += use->pusd;
    }
    if (f->ledger->presumed_pusd != 0) {
        findings_team(&teams, SLICE(""), arena)->recorded_pusd += f->ledger->presumed_pusd;
    }
    for (const struct correction *c = f->corrections; c != NULL; c = c->next) {
        findings_team(&teams, c->team, arena)->correction_pusd += c->pusd;
    }
    for (size_t i = 0; (e = strmap_next(&teams, &i)) != NULL;) {
        const struct findings_team *team = e->value;

        if (exact_round(team->correction_pusd, EXACT_CENT) != 0) {
            jsonw_obj(w);
            jsonw_kslice(w, "team",
                         e->key_n > 0 ? slice_of(e->key, e->key_n) : SLICE("(unassigned)"));
            findings_cents(w, "recorded", team->recorded_pusd, false);
            findings_cents(w, "correction", team->correction_pusd, true);
            jsonw_obj_end(w);
        }
    }
    strmap_deinit(&teams);
}

static void findings_note_rows(struct jsonw *w, const struct findings *f, struct arena *arena)
{
    (void)arena;
    for (size_t i = 0; i < f->bill->n_notes; i++) {
        jsonw_obj(w);
        jsonw_kstr(w, "note", f->bill->notes[i]);
        jsonw_obj_end(w);
    }
}

/* Appends an empty line and a table, unless it has no rows. */
static void findings_table(struct buf *out, const struct findings *f,
                           const struct table_column *columns, unsigned n_columns,
                           void (*add_rows)(struct jsonw *w, const struct findings *f,
                                            struct arena *arena))
{
    yyjson_doc *doc = NULL;
    struct arena arena;
    struct buf json;
    struct jsonw w;

    arena_init(&arena, NULL);
    buf_init(&json, TABLE_BYTES_MAX);
    jsonw_init(&w, &json);
    jsonw_arr(&w);
    add_rows(&w, f, &arena);
    jsonw_arr_end(&w);
    (void)json_parse_loose(buf_slice(&json), &doc);
    if (yyjson_arr_size(yyjson_doc_get_root(doc)) > 0) {
        buf_add_str(out, "\n");
        table_add(out, columns, n_columns, yyjson_doc_get_root(doc));
    }
    yyjson_doc_free(doc);
    buf_deinit(&json);
    arena_deinit(&arena);
}

void findings_add_tables(struct buf *out, const struct findings *f)
{
    static const struct table_column lines[] = {{"usd", "USD", true},
                                                {"cause", "CAUSE", false},
                                                {"model", "MODEL", false},
                                                {"days", "DAYS", false},
                                                {"detail", "DETAIL", false}};
    static const struct table_column teams[] = {
        {"team", "TEAM", false}, {"recorded", "LEDGER", true}, {"correction", "CORRECTION", true}};
    static const struct table_column notes[] = {{"note", "NOTES", false}};
    const i128 billed = f->variance->billed_pusd,
               ledger = exact_round(f->variance->ledger_pusd, EXACT_CENT);
    char texts[3][AMOUNT_TEXT_BYTES];

    buf_printf(out, "%s: billed %s USD, ledger %s, difference %s\n", f->month,
               exact_cents(billed, false, texts[0]), exact_cents(ledger, false, texts[1]),
               exact_cents(billed - ledger, true, texts[2]));
    findings_table(out, f, lines, ARRAY_LEN(lines), findings_line_rows);
    findings_table(out, f, teams, ARRAY_LEN(teams), findings_team_rows);
    findings_table(out, f, notes, ARRAY_LEN(notes), findings_note_rows);
}

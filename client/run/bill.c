#include "client/run/bill.h"

#include <stdio.h>

#include "base/wording/rounded.h"
#include "client/cli.h"
#include "client/terminal.h"

#define DEPTH_MAX  32
#define BILL_PARTS 3

static void bill_copy(char *out, size_t cap, const char *text)
{
    (void)snprintf(out, cap, "%s", text);
    for (char *p = out; *p != 0; p++) {
        *p = *p < ' ' || *p > '~' ? '?' : *p;
    }
}

static void bill_note_cost(struct bill_line *line, yyjson_val *key)
{
    const char *text = cli_text(key, "spent", "?");
    char usd[AMOUNT_TEXT_BYTES];
    i128 spent, doubt;

    line->doubt = 0;
    if (amount_parse(slice_str(text), 12, &spent) == 0 &&
        amount_parse(slice_str(cli_text(key, "doubt", "0")), 12, &doubt) == 0) {
        line->cost = spent - doubt;
        line->doubt = doubt;
        text = rounded_usd(spent - doubt, usd);
    }
    bill_copy(line->spent, sizeof line->spent, text);
}

static void bill_note(struct bill *b, yyjson_val *key, int parent, unsigned depth)
{
    const char *id = cli_text(key, "id", "");
    struct bill_line *line;
    yyjson_val *child;
    size_t i, n;
    int at = 0;

    while (at < b->n && strcmp(b->lines[at].id, id) != 0) {
        at++;
    }
    if (at == BILL_KEYS_MAX || depth == DEPTH_MAX) {
        b->is_cut = true;
        return;
    }
    line = &b->lines[at];
    if (at == b->n) {
        b->n++;
        line->parent = parent;
        bill_copy(line->id, sizeof line->id, id);
        bill_copy(line->name, sizeof line->name, cli_text(key, "name", id));
    }
    bill_note_cost(line, key);
    bill_copy(line->amount, sizeof line->amount, cli_text(key, "amount", "?"));
    yyjson_arr_foreach(yyjson_obj_get(key, "children"), i, n, child)
    {
        bill_note(b, child, at, depth + 1);
    }
}

static void bill_note_refusal(struct bill *b, yyjson_val *r)
{
    if (r != NULL && strcmp(cli_text(r, "at", ""), b->refusal.at) >= 0) {
        bill_copy(b->refusal.at, sizeof b->refusal.at, cli_text(r, "at", ""));
        bill_copy(b->refusal.code, sizeof b->refusal.code, cli_text(r, "code", ""));
        bill_copy(b->refusal.request_id, sizeof b->refusal.request_id,
                  cli_text(r, "request_id", ""));
        bill_copy(b->refusal.message, sizeof b->refusal.message, cli_text(r, "message", ""));
    }
}

void bill_update(struct bill *b, yyjson_val *key)
{
    bill_note(b, key, -1, 0);
    bill_note_refusal(b, yyjson_obj_get(key, "last_refusal"));
    b->is_settled = yyjson_is_true(yyjson_obj_get(key, "settled"));
}

void bill_print_parts(const struct bill *b, yyjson_val *report)
{
    yyjson_val *parts = yyjson_obj_get(report, "parts");
    char usd[AMOUNT_TEXT_BYTES];
    i128 recorded = 0;

    (void)amount_parse(slice_str(cli_text(report, "cost_usd", "0")), 12, &recorded);
    if (recorded >= b->lines[0].cost && yyjson_arr_size(parts) == 1 &&
        strcmp(cli_text(yyjson_arr_get_first(parts), "kind", ""), "undivided") == 0) {
        return;
    }
    terminal_eprintf("quoratectl: the largest parts");
    if (recorded > 0 && recorded < b->lines[0].cost) {
        terminal_eprintf(" of the %s USD recorded so far", rounded_usd(recorded, usd));
    }
    for (size_t i = 0; recorded > 0 && i < BILL_PARTS && i < yyjson_arr_size(parts); i++) {
        yyjson_val *part = yyjson_arr_get(parts, i);
        terminal_eprintf("%s%s (%s USD)", i > 0 ? ", " : " are about: ", cli_text(part, "part", ""),
                         rounded_usd_text(cli_text(part, "cost_usd", ""), usd));
    }
    terminal_eprintf("%s\n", recorded > 0 ? "" : " are unknown, because nothing is recorded yet");
}

/* A line comes after its parent's, so the recursion ends. */
static void bill_write_children(const struct bill *b, int parent, int indent, struct buf *out)
{
    for (int i = parent + 1; i < b->n; i++) {
        const struct bill_line *line = &b->lines[i];
        if (line->parent == parent) {
            buf_printf(out, "%*s%s: %s of %s USD\n", indent, "", line->name, line->spent,
                       line->amount);
            bill_write_children(b, i, indent + 2, out);
        }
    }
}

static void bill_explain_no_cost(const struct bill_line *run, int exit_code, struct buf *out)
{
    buf_add_str(
        out,
        "quoratectl: warning: the run's key received no request, or only free and refused ones. ");
    if (exit_code != 0) {
        buf_printf(out, "The program ended with status %d, perhaps before its first request. ",
                   exit_code);
    }
    buf_printf(out,
               "If a paid model did answer, the program bypassed the cap. If it refuses to have "
               "both ANTHROPIC_API_KEY and ANTHROPIC_AUTH_TOKEN, leave one out: "
               "quoratectl run --budget %susd -- env -u ANTHROPIC_AUTH_TOKEN COMMAND\n",
               run->amount);
}

void bill_write(const struct bill *b, int exit_code, struct buf *out)
{
    const struct bill_line *run = b->lines;
    const bool is_refused = b->refusal.at[0] != 0;
    char usd[AMOUNT_TEXT_BYTES];

    if (is_refused) {
        buf_printf(out, "quoratectl: last refusal: %s (%s, request %s)\n", b->refusal.message,
                   b->refusal.code, b->refusal.request_id);
    }
    buf_printf(out, "quoratectl: %s spent %s%s of %s USD (%s)\n", run->name,
               b->is_settled ? "" : "at least ", run->spent, run->amount, run->id);
    bill_write_children(b, 0, 2, out);
    if (run->doubt > 0) {
        buf_printf(
            out,
            "quoratectl: the cap also counted %s USD of doubt for calls without reported usage\n",
            rounded_usd(run->doubt, usd));
    }
    /* The gateway counts a key's money, not its requests. */
    if (b->is_settled && !is_refused && run->doubt == 0 && strcmp(run->spent, "0") == 0) {
        bill_explain_no_cost(run, exit_code, out);
    }
    if (b->is_cut) {
        buf_printf(out, "  Only the first %d keys are listed.\n", BILL_KEYS_MAX);
    }
}

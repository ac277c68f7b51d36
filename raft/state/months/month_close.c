/* CMD_MONTH: closes a month for the providers of one invoice, or for good. */
#include "base/check.h"
#include "base/text/split.h"
#include "raft/state/credit/credit.h"
#include "raft/state/months/month_account.h"
#include "raft/state/months/month_i.h"
#include "raft/state/months/month_setting.h"

#define MONTH_ZONE_MS_MAX (26 * 3600000ll) /* No zone is further from UTC. */
#define MONTH_PUSD_MAX    ((i128)1 << 100)
#define MONTH_USD(v)      amount_text(v, 12, (char[AMOUNT_TEXT_BYTES]){0})
#define MONTH_NAME(month) month_text(month, (char[MONTH_TEXT_BYTES]){0})

/* --- the command's bytes --- */

static void month_cmd_encode_corrections(const struct month_cmd *m, struct buf *out)
{
    buf_add_u32le(out, (uint32_t)m->n_corrections);
    for (size_t i = 0; i < m->n_corrections; i++) {
        const struct month_correction *k = &m->corrections[i];

        buf_add_u8(out, (uint8_t)k->kind);
        record_add_text(out, k->team);
        record_add_text(out, k->provider);
        record_add_text(out, k->model);
        record_add_text(out, k->note);
        month_add_signed(out, k->pusd);
    }
}

void month_cmd_encode(const struct month_cmd *m, struct buf *out)
{
    buf_add_u8(out, (uint8_t)m->op);
    buf_add_u32le(out, m->month);
    record_add_text(out, m->zone);
    buf_add_u64le(out, (uint64_t)m->ends_ms);
    if (m->op == MONTH_OP_CLOSE) {
        return;
    }
    record_add_text(out, m->id);
    month_add_signed(out, m->amount_pusd);
    month_add_signed(out, m->ledger_pusd);
    buf_add_u8(out, (uint8_t)m->n_providers);
    for (size_t i = 0; i < m->n_providers; i++) {
        record_add_text(out, m->providers[i]);
    }
    month_cmd_encode_corrections(m, out);
    month_terms_add(out, &m->terms);
}

uint32_t month_cmd_level(const struct month_cmd *m)
{
    bool is_new = m->terms.is_additional || m->terms.currency.n > 0;

    for (size_t i = 0; i < m->n_corrections; i++) {
        is_new = is_new || m->corrections[i].kind >= MONTH_PURCHASE;
    }
    return is_new ? MONTH_LEVEL_INVOICES : CMD_LEVEL_MONTH;
}

static struct slice month_cmd_text(struct record_reader *r, size_t max)
{
    const struct slice s = record_text(r);

    r->bad = r->bad || s.n > max || slice_find(s, 0) < s.n;
    return s;
}

static i128 month_cmd_amount(struct record_reader *r)
{
    const i128 v = record_signed(r);

    r->bad = r->bad || v > MONTH_PUSD_MAX || v < -MONTH_PUSD_MAX;
    return v;
}

struct month_closing {
    struct fsm *f;
    const struct cmd *c;
    struct month_cmd m;
    struct month_invoice invoice;
    uint32_t n_booked;
};

static bool month_cmd_names(const struct month_cmd *m, struct slice provider)
{
    size_t i = 0;

    while (i < m->n_providers && !slice_eq(m->providers[i], provider)) {
        i++;
    }
    return i < m->n_providers;
}

static void month_cmd_decode_corrections(struct month_closing *x, struct record_reader *r)
{
    struct month_cmd *m = &x->m;

    x->invoice.digest = slice_hash(r->rest, 0);
    m->n_corrections = record_u32(r);
    if (m->n_corrections > MONTH_CORRECTIONS_MAX) {
        m->n_corrections = 0;
        r->bad = true;
        return;
    }
    m->corrections = arena_zalloc(&x->f->arena, (m->n_corrections + 1) * sizeof *m->corrections);
    for (size_t i = 0; i < m->n_corrections; i++) {
        struct month_correction *k = &m->corrections[i];

        k->kind = (enum month_kind)record_u8(r);
        k->team = month_cmd_text(r, USAGE_TEXT_BYTES_MAX);
        k->provider = month_cmd_text(r, USAGE_TEXT_BYTES_MAX);
        k->model = month_cmd_text(r, USAGE_TEXT_BYTES_MAX);
        k->note = month_cmd_text(r, MONTH_NOTE_BYTES_MAX);
        k->pusd = month_cmd_amount(r);
        r->bad = r->bad || k->kind == MONTH_USE || k->kind == MONTH_ROUNDING ||
                 k->kind >= MONTH_KIND_N_ || !month_cmd_names(m, k->provider);
    }
}

static bool month_cmd_decode(struct month_closing *x)
{
    struct record_reader r = {x->c->month, false};
    struct month_cmd *m = &x->m;

    m->op = (enum month_op)record_u8(&r);
    m->month = record_u32(&r);
    m->zone = month_cmd_text(&r, TZ_NAME_BYTES_MAX);
    m->ends_ms = record_i64(&r);
    if (m->op == MONTH_OP_INVOICE || m->op == MONTH_OP_REPLACE) {
        m->id = month_cmd_text(&r, MONTH_ID_BYTES_MAX);
        m->amount_pusd = month_cmd_amount(&r);
        m->ledger_pusd = month_cmd_amount(&r);
        m->n_providers = record_u8(&r);
        if (m->id.n == 0 || m->n_providers == 0 || m->n_providers > ARRAY_LEN(m->providers)) {
            return false;
        }
        for (size_t i = 0; i < m->n_providers; i++) {
            m->providers[i] = month_cmd_text(&r, USAGE_TEXT_BYTES_MAX);
            r.bad = r.bad || (i > 0 && slice_cmp(m->providers[i - 1], m->providers[i]) >= 0);
        }
        month_cmd_decode_corrections(x, &r);
        m->terms = month_terms_read(&r);
        r.bad = r.bad || (x->f->s.level < MONTH_LEVEL_INVOICES &&
                          month_cmd_level(m) >= MONTH_LEVEL_INVOICES);
    } else if (m->op != MONTH_OP_CLOSE) {
        return false;
    }
    return record_end(&r) == 0 && m->month >= 1971 * 12 && m->month < 9999 * 12 &&
           m->ends_ms >= month_start_ms(m->month + 1) - MONTH_ZONE_MS_MAX &&
           m->ends_ms <= month_start_ms(m->month + 1) + MONTH_ZONE_MS_MAX;
}

/* --- checks --- */

static void month_check_time(const struct month_closing *x, struct fsm_result *ret)
{
    if (!month_is_ready(x->f)) {
        fsm_result_fail(ret, Q_EBUSY, "Earlier usage is still being booked. Try again shortly.");
    } else if (month_is_expired(x->f, x->m.month)) {
        fsm_result_fail(ret, Q_ENOTFOUND, "Only the last %d months are kept.", MONTH_KEPT);
    } else if ((x->f->s.now_ms < x->m.ends_ms || credit_month_now(x->f) <= x->m.month) &&
               !month_close_get(x->f, x->m.month, NULL)) {
        fsm_result_fail(ret, MONTH_NOT_ENDED, "%s cannot be closed before it has ended in %.*s.",
                        MONTH_NAME(x->m.month), SLICE_FMT(x->m.zone));
    }
}

/* A name that is misspelt would close nothing, or give a correction to nobody. */
static void month_check_names(const struct month_closing *x, struct fsm_result *ret)
{
    const struct month_cmd *m = &x->m;
    struct month_provider provider;
    struct month_team team;

    for (size_t i = 0; i < m->n_providers; i++) {
        const struct slice name = m->providers[i];

        if (name.n > 0 && !month_provider_get(x->f, m->month, name, &provider) &&
            !fsm_get(x->f, KIND_PROVIDER, name, NULL)) {
            fsm_result_fail(ret, Q_ENOTFOUND, "There is no provider %.*s.", SLICE_FMT(name));
        } else if (m->terms.is_additional && (name.n == 0 || provider.invoice == 0)) {
            fsm_result_fail(ret, Q_ENOTFOUND,
                            "An additional invoice needs a first one for each of its providers.");
        }
    }
    for (size_t i = 0; i < m->n_corrections; i++) {
        const struct slice name = m->corrections[i].team;

        if (name.n > 0 && !month_team_get(x->f, m->month, name, &team) &&
            !fsm_get(x->f, KIND_TEAM, name, NULL)) {
            fsm_result_fail(ret, Q_ENOTFOUND, "There is no team %.*s.", SLICE_FMT(name));
        }
    }
}

static void month_check_sums(const struct month_closing *x, struct fsm_result *ret)
{
    const struct month_cmd *m = &x->m;
    i128 ledger = 0, total = m->ledger_pusd;
    struct month_provider p;

    for (size_t i = 0; i < m->n_providers; i++) {
        (void)month_provider_get(x->f, m->month, m->providers[i], &p);
        ledger += m->terms.is_additional ? 0 : p.ledger_pusd;
    }
    for (size_t i = 0; i < m->n_corrections; i++) {
        total += m->corrections[i].pusd;
    }
    if (m->amount_pusd % PUSD_PER_CENT != 0) {
        fsm_result_fail(ret, MONTH_UNBALANCED, "An invoice's amount is whole cents, not %s USD.",
                        MONTH_USD(m->amount_pusd));
    } else if (ledger != m->ledger_pusd) {
        fsm_result_fail(ret, MONTH_STALE, "The ledger has %s USD, not %s. Compare it again.",
                        MONTH_USD(ledger), MONTH_USD(m->ledger_pusd));
    } else if (total != m->amount_pusd) {
        fsm_result_fail(ret, MONTH_UNBALANCED,
                        "The ledger and the corrections add up to %s USD, and the invoice to %s.",
                        MONTH_USD(total), MONTH_USD(m->amount_pusd));
    }
}

static bool month_shares_provider(const struct month_cmd *m, struct slice providers)
{
    bool shares = false;

    while (providers.n > 0 && !shares) {
        shares = month_cmd_names(m, split_next(&providers, 0));
    }
    return shares;
}

/* Finds the providers' invoice of the same id. Failing that, a first invoice finds the one that
 * has closed any of them. */
static bool month_find_invoice(const struct month_closing *x, struct month_invoice *ret)
{
    struct month_provider p = {0};

    for (uint32_t i = 1; month_invoice_get(x->f, x->m.month, i, ret); i++) {
        if ((ret->terms.is_additional || x->m.terms.is_additional) && ret->replaced_by == 0 &&
            slice_eq(ret->id, x->m.id) && month_shares_provider(&x->m, ret->providers)) {
            return true;
        }
    }
    if (x->m.terms.is_additional) {
        return false;
    }
    for (size_t i = 0; i < x->m.n_providers && p.invoice == 0; i++) {
        (void)month_provider_get(x->f, x->m.month, x->m.providers[i], &p);
    }
    return month_invoice_get(x->f, x->m.month, p.invoice, ret);
}

static void month_check_existing(const struct month_closing *x, const struct month_invoice *old,
                                 struct fsm_result *ret)
{
    const struct month_invoice *now = &x->invoice;
    const bool is_replacing = x->m.op == MONTH_OP_REPLACE;

    if (!slice_eq(old->providers, now->providers)) {
        fsm_result_fail(ret, MONTH_HAS_INVOICE,
                        "One of these providers has the invoice %.*s, which names other providers.",
                        SLICE_FMT(old->id));
    } else if (old->terms.is_additional != now->terms.is_additional) {
        fsm_result_fail(ret, MONTH_HAS_INVOICE, "The invoice %.*s is booked as %s already.",
                        SLICE_FMT(old->id),
                        old->terms.is_additional ? "an additional one" : "the providers' first");
    } else if (slice_eq(old->id, now->id) && old->amount_pusd == now->amount_pusd &&
               (!is_replacing || old->digest == now->digest)) {
        ret->revision = 2 * (uint64_t)old->number + 1;
    } else if (!is_replacing) {
        fsm_result_fail(ret, MONTH_HAS_INVOICE,
                        "It has the invoice %.*s of %s USD already. Replace that if it is wrong.",
                        SLICE_FMT(old->id), MONTH_USD(old->amount_pusd));
    }
}

/* --- booking --- */

static bool month_has_ratecard(const struct fsm *f, enum kind kind, struct slice name)
{
    return name.n > 0 && fsm_referrer_next(f, kind, name, KIND_RATECARD, &SLICE(""));
}

/* A rate card or a balance has settled what the team pays, whatever the invoice says. The prices
 * of a team that has used nothing are known only from the present cards. */
static bool month_passes_on(const struct month_closing *x, const struct month_team *team)
{
    if (team->has_own_prices || month_account_of_team(x->f, x->m.month, team->name).n > 0 ||
        month_account_of_team(x->f, x->invoice.booked_in, team->name).n > 0) {
        return false;
    }
    return team->n_lines > 0 || (!month_has_ratecard(x->f, KIND_TEAM, team->name) &&
                                 !month_has_ratecard(x->f, KIND_ORG, team->org));
}

static void month_book_entry(struct month_closing *x, struct month_line *l, struct slice org)
{
    l->month = x->invoice.booked_in;
    l->used_in = x->m.month;
    l->invoice = x->invoice.number;
    l->position = x->n_booked++;
    month_add(x->f, l, org);
}

static void month_book_correction(struct month_closing *x, const struct month_correction *k)
{
    struct month_line l = {.team = k->team,
                           .kind = k->kind,
                           .provider = k->provider,
                           .model = k->model,
                           .note = k->note,
                           .sums.cost_pusd = k->pusd};
    struct month_team team;
    struct spec s;

    if (k->pusd == 0) {
        return;
    }
    (void)month_team_get(x->f, x->m.month, k->team, &team);
    team.org = arena_slice(&x->f->arena, team.org);
    if (team.org.n == 0 && fsm_spec_of(x->f, KIND_TEAM, k->team, &s)) {
        team.org = s.team.org;
    }
    l.sums.charged_pusd = month_passes_on(x, &team) ? k->pusd : 0;
    month_book_entry(x, &l, team.org);
}

static void month_reverse(struct month_closing *x, const struct month_invoice *old)
{
    struct fsm *before = fsm_clone(x->f);
    struct month_team team;
    struct month_line l;

    for (struct slice at = SLICE(""); month_line_next(before, old->booked_in, NULL, &at, &l);) {
        if (l.used_in == old->month && l.invoice == old->number && !l.is_reversal) {
            (void)month_team_get(before, l.month, l.team, &team);
            l.is_reversal = true;
            l.sums = (struct month_sums){.cost_pusd = -l.sums.cost_pusd,
                                         .charged_pusd = -l.sums.charged_pusd};
            month_book_entry(x, &l, team.org);
        }
    }
    fsm_free(before);
}

static void month_share_add(struct table *shares, struct slice team, i128 pusd)
{
    const struct table_rec *rec = table_get(shares, team);
    char bytes[sizeof pusd];

    pusd += rec != NULL ? record_i128(&(struct record_reader){table_value(rec), false}) : 0;
    (void)record_put_i128(bytes, pusd);
    table_put(shares, team, slice_of(bytes, sizeof bytes));
}

/* Makes each team's share of the invoice whole cents, so that printed statements add up to it. */
static void month_book_rounding(struct month_closing *x)
{
    static const struct table_type type = {.name = "shares of an invoice"};
    const struct month_cmd *m = &x->m;
    const struct table_rec *rec;
    i128 *exact, *rounded;
    struct month_line l;
    struct table shares;
    size_t n = 0;

    table_init(&shares, &type);
    for (struct slice at = SLICE("");
         !m->terms.is_additional && month_line_next(x->f, m->month, NULL, &at, &l);) {
        if (l.kind == MONTH_USE && month_cmd_names(m, l.provider)) {
            month_share_add(&shares, l.team, l.sums.cost_pusd);
        }
    }
    for (size_t i = 0; i < m->n_corrections; i++) {
        month_share_add(&shares, m->corrections[i].team, m->corrections[i].pusd);
    }
    exact = arena_alloc(&x->f->arena, (2 * shares.n + 1) * sizeof *exact);
    rounded = exact + shares.n;
    for (rec = table_next(&shares, SLICE(""), true); rec != NULL;
         rec = table_next(&shares, table_key(rec), false)) {
        exact[n++] = record_i128(&(struct record_reader){table_value(rec), false});
    }
    month_apportion(exact, n, m->amount_pusd, rounded);
    rec = table_next(&shares, SLICE(""), true);
    for (size_t i = 0; i < n; i++, rec = table_next(&shares, table_key(rec), false)) {
        month_book_correction(
            x, &(struct month_correction){.kind = MONTH_ROUNDING,
                                          .team = table_key(rec),
                                          .provider = m->providers[m->n_providers - 1],
                                          .model = SLICE(""),
                                          .note = SLICE(""),
                                          .pusd = rounded[i] - exact[i]});
    }
    table_deinit(&shares);
}

static void month_note(const struct month_closing *x)
{
    static const char *const verbs[] = {[MONTH_OP_CLOSE] = "close",
                                        [MONTH_OP_INVOICE] = "invoice",
                                        [MONTH_OP_REPLACE] = "replace-invoice"};
    const struct month_cmd *m = &x->m;
    struct fsm_note n;

    if (!fsm_note_begin(x->f, &n, x->c, verbs[m->op], "month", slice_str(MONTH_NAME(m->month)))) {
        return;
    }
    if (m->op != MONTH_OP_CLOSE) {
        jsonw_key(&n.w, "after");
        jsonw_obj(&n.w);
        jsonw_kslice(&n.w, "invoice_id", m->id);
        jsonw_key(&n.w, "providers");
        jsonw_arr(&n.w);
        for (size_t i = 0; i < m->n_providers; i++) {
            jsonw_slice(&n.w, m->providers[i]);
        }
        jsonw_arr_end(&n.w);
        jsonw_kstr(&n.w, "amount_usd", MONTH_USD(m->amount_pusd));
        jsonw_kstr(&n.w, "ledger_usd", MONTH_USD(m->ledger_pusd));
        jsonw_ku64(&n.w, "corrections", m->n_corrections);
        jsonw_kstr(&n.w, "booked_in", MONTH_NAME(x->invoice.booked_in));
        jsonw_obj_end(&n.w);
    }
    fsm_note_end(x->f, &n);
}

/* @old: the invoice that is replaced, or NULL. Its texts are not valid any more. */
static void month_book_invoice(struct month_closing *x, const struct month_invoice *old)
{
    struct month_invoice *invoice = &x->invoice, other;
    const struct month_cmd *m = &x->m;
    struct month_provider p;

    for (invoice->number = 1; month_invoice_get(x->f, m->month, invoice->number, &other);) {
        invoice->number++;
    }
    invoice->booked_in = m->month + (old != NULL);
    while (month_close_get(x->f, invoice->booked_in, NULL)) {
        invoice->booked_in++;
    }
    month_invoice_put(x->f, invoice);
    if (old != NULL && month_invoice_get(x->f, m->month, old->number, &other)) {
        other.replaced_by = invoice->number;
        month_invoice_put(x->f, &other);
        month_reverse(x, old);
    }
    for (size_t i = 0; i < m->n_providers && !m->terms.is_additional; i++) {
        (void)month_provider_get(x->f, m->month, m->providers[i], &p);
        p.invoice = invoice->number;
        month_provider_put(x->f, &p);
    }
    for (size_t i = 0; i < m->n_corrections; i++) {
        month_book_correction(x, &m->corrections[i]);
    }
    month_book_rounding(x);
    month_note(x);
}

static struct slice month_join_providers(const struct month_cmd *m, struct arena *a)
{
    char *text = arena_alloc(a, m->n_providers * (USAGE_TEXT_BYTES_MAX + 1)), *end = text;

    for (size_t i = 0; i < m->n_providers; i++) {
        end = slice_put(end, m->providers[i]);
        *end++ = 0;
    }
    return slice_of(text, (size_t)(end - text));
}

static void month_apply_invoice(struct month_closing *x, struct fsm_result *ret)
{
    const struct month_cmd *m = &x->m;
    struct month_invoice old;
    const bool has_old = month_find_invoice(x, &old);

    x->invoice = (struct month_invoice){.month = m->month,
                                        .id = m->id,
                                        .who = x->c->who,
                                        .at_ms = x->f->s.now_ms,
                                        .amount_pusd = m->amount_pusd,
                                        .ledger_pusd = m->ledger_pusd,
                                        .digest = x->invoice.digest,
                                        .providers = month_join_providers(m, &x->f->arena),
                                        .terms = m->terms};
    if (has_old) {
        month_check_existing(x, &old, ret);
    } else if (m->op == MONTH_OP_REPLACE) {
        fsm_result_fail(ret, Q_ENOTFOUND, "These providers have no invoice for %s to replace.",
                        MONTH_NAME(m->month));
    }
    if (ret->status != 0 || ret->revision != 0) {
        return;
    }
    month_check_names(x, ret);
    if (ret->status == 0) {
        month_check_sums(x, ret);
    }
    if (ret->status == 0) {
        month_book_invoice(x, has_old ? &old : NULL);
        ret->revision = 2 * (uint64_t)x->invoice.number;
    }
}

void month_apply(struct fsm *f, const struct cmd *c, struct fsm_result *ret)
{
    struct month_closing x = {.f = f, .c = c};

    if (!month_cmd_decode(&x)) {
        fsm_result_fail(ret, Q_EPROTO, "The command to close a month is malformed.");
        return;
    }
    month_check_time(&x, ret);
    if (ret->status != 0) {
        return;
    }
    if (x.m.op != MONTH_OP_CLOSE) {
        month_apply_invoice(&x, ret);
    } else if (month_close_get(f, x.m.month, NULL)) {
        ret->revision = 1;
    } else {
        const struct slice issuer = month_setting_now(f, &f->arena).issuer;

        month_close_put(f, x.m.month, &(struct month_close){f->s.now_ms, c->who, x.m.zone, issuer});
        month_note(&x);
    }
}

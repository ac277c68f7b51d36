/* The steps are ordered so that an interruption widens no right:
 *
 *   1. Disable the keys that the dump has lost.
 *   2. Write the resources, but leave new keys disabled.
 *   3. Import the spending.
 *   4. Merge again, which enables those keys and records the credentials as they are stored.
 *   5. Delete the budgets and limits that LiteLLM no longer has, if that is allowed. */
#include "client/import/carry.h"

#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/spec/convert/mend.h"
#include "client/import/merge.h"
#include "client/terminal.h"
#include "interop/litellm/object.h"
#include "raft/command/cmd.h"

#define CARRY_LOST           "litellm/lost" /* The annotation of a key that step 1 has disabled. */
#define CARRY_TRIAL_TEAM     "litellm-import-trial" /* It exists only in dry runs. */
#define CARRY_PART_BYTES     (256u << 10)
#define CARRY_PROGRESS_EVERY ((size_t)20 * CMD_IMPORTS_MAX)

/* Changes that are sent in parts. After a failure, it sends nothing more. */
struct carry_batch {
    struct cli *cli;
    const char *title; /* NULL for a dry run. */
    struct buf *body;
    struct jsonw w;
    size_t n;
    int rc;
};

/* --- what the cluster has --- */

static enum kind carry_kind(yyjson_val *item)
{
    enum kind kind = KIND_N_;

    (void)kind_parse(json_slice(yyjson_obj_get(item, "kind")), &kind);
    return kind;
}

struct slice carry_key(struct carry *c, yyjson_val *item)
{
    return slice_str(
        arena_printf(c->arena, "%s/%s", cli_text(item, "kind", ""), cli_text(item, "name", "")));
}

static struct slice carry_id(struct carry *c, yyjson_val *item, const char *id)
{
    return slice_str(arena_printf(c->arena, "%s/%s", cli_text(item, "kind", ""), id));
}

static const char *carry_annotation(yyjson_val *item, const char *name, const char *otherwise)
{
    return cli_text(table_at(item, "spec." ANNOTATIONS), name, otherwise);
}

/* What was applied from a printed file may have an id but no owner. */
static bool carry_owns(const struct carry *c, yyjson_val *item)
{
    return carry_annotation(item, LITELLM_ID, NULL) != NULL &&
           strcmp(carry_annotation(item, CARRY_OWNER, c->owner), c->owner) == 0;
}

int carry_read(struct carry *c)
{
    int rc = CLI_OK;

    for (enum kind kind = 0; rc == CLI_OK && kind < KIND_N_; kind++) {
        /* A printed file replaces resources by name, but must spare those with a credential. */
        const bool is_spared = cli_opt(c->cli, OPT_APPLY) != NULL ||
                               field_find(kind_table(kind), SLICE(MERGE_SECRET)) != NULL;
        yyjson_val *doc = NULL, *items = NULL, *item;
        size_t i, n;

        if (field_find(kind_table(kind), SLICE(ANNOTATIONS)) != NULL) {
            rc =
                cli_list(c->cli, cli_path(c->cli, "/admin/v1/%s", kind_plural(kind)), &doc, &items);
        }
        yyjson_arr_foreach(items, i, n, item)
        {
            const char *id = carry_annotation(item, LITELLM_ID, NULL);
            const struct slice key = carry_key(c, item);

            (void)strmap_put(&c->live, key, item);
            if (is_spared || id != NULL) {
                (void)strmap_put(&c->taken, key, item);
            }
            if (carry_owns(c, item)) {
                (void)strmap_put(&c->known, carry_id(c, item, id),
                                 arena_strdup(c->arena, json_slice(yyjson_obj_get(item, "name"))));
            }
        }
    }
    return rc;
}

/* Only the audit log remembers a deleted resource. */
static int carry_read_deleted(struct carry *c)
{
    const size_t mark = owned_mark(c->cli);
    int rc = CLI_OK;

    for (const char *after = "0"; rc == CLI_OK && after[0] != 0; owned_release(c->cli, mark)) {
        yyjson_val *page = NULL, *change;
        size_t i, n;

        rc = cli_get(c->cli, cli_path(c->cli, "/admin/v1/audit?limit=%d&after=%s", CLI_PAGE, after),
                     &page);
        yyjson_arr_foreach(yyjson_obj_get(page, "changes"), i, n, change)
        {
            const char *id = cli_text(table_at(change, "before." ANNOTATIONS), LITELLM_ID, NULL);

            if (id != NULL && strcmp(cli_text(change, "what", ""), "delete") == 0) {
                (void)strmap_put(&c->deleted, carry_id(c, change, id), c);
            }
        }
        after = arena_strdup(c->arena, slice_str(cli_text(page, "next", "")));
    }
    return rc;
}

/* --- resources --- */

static struct carry_batch carry_batch(struct carry *c, const char *title)
{
    return (struct carry_batch){
        .cli = c->cli, .title = title, .body = owned_buf(c->cli, CLI_FILE_BYTES_MAX)};
}

static int carry_flush(struct carry_batch *b)
{
    yyjson_val *reply = NULL;

    if (b->body->n > 0 && b->rc == CLI_OK) {
        jsonw_arr_end(&b->w);
        jsonw_obj_end(&b->w);
        b->rc = cli_call(b->cli, "POST",
                         b->title != NULL ? "/admin/v1/apply" : "/admin/v1/apply?dry_run=true",
                         b->body, &reply);
    }
    if (reply != NULL && b->title != NULL) {
        cli_warn(reply);
        terminal_eprintf("%s: %zu\n", b->title, b->n);
    }
    buf_clear(b->body);
    return b->rc;
}

/* The revision of @item keeps the write from undoing a change that was made since it was read. */
static void carry_add(struct carry_batch *b, yyjson_val *item, yyjson_mut_val *spec)
{
    if (b->body->n == 0) {
        jsonw_init_obj(&b->w, b->body);
        jsonw_karr(&b->w, "resources");
    }
    jsonw_obj(&b->w);
    jsonw_kstr(&b->w, "kind", cli_text(item, "kind", ""));
    jsonw_kstr(&b->w, "name", cli_text(item, "name", ""));
    jsonw_kraw(&b->w, "if_revision", slice_str(cli_text(item, "revision", "0")));
    jsonw_key(&b->w, "spec");
    jsonw_val(&b->w, owned_doc(b->cli, yyjson_mut_val_imut_copy(spec, NULL)));
    jsonw_obj_end(&b->w);
    b->n++;
    if (b->body->n >= CARRY_PART_BYTES) {
        (void)carry_flush(b);
    }
}

void carry_annotate(struct carry *c, yyjson_val *item, yyjson_mut_doc *doc, yyjson_mut_val *spec)
{
    const char *id = strmap_get(&c->result.ids, carry_key(c, item));

    merge_annotate(doc, spec, LITELLM_ID,
                   id != NULL ? id
                              : carry_annotation(item, LITELLM_ID, cli_text(item, "name", "")));
    merge_annotate(doc, spec, CARRY_OWNER, c->owner);
}

struct slice carry_credential(yyjson_val *item)
{
    const char *name = yyjson_get_str(table_at(item, "spec." MERGE_SECRET ".env"));
    const char *value = name != NULL ? getenv(name) : NULL;

    return slice_trim(slice_str(value != NULL ? value : ""));
}

/* Only the cluster can tell whether it already has a credential. If so, @wanted refers to that. */
static int carry_match_credential(struct cli *cli, yyjson_val *live, yyjson_mut_doc *doc,
                                  yyjson_mut_val *wanted)
{
    yyjson_mut_val *secret = yyjson_mut_obj_get(wanted, MERGE_SECRET);
    const char *value = yyjson_mut_get_str(yyjson_mut_obj_get(secret, "value"));
    yyjson_val *stored = table_at(live, "spec." MERGE_SECRET ".value"), *reply = NULL;
    struct buf *body = owned_buf(cli, SPEC_BYTES_MAX);
    struct jsonw w;
    int rc;

    if (value == NULL || stored == NULL) {
        return CLI_OK;
    }
    jsonw_init_obj(&w, body);
    jsonw_kstr(&w, MERGE_SECRET, value);
    jsonw_obj_end(&w);
    rc = cli_call(cli, "PATCH",
                  cli_path(cli, "/admin/v1/%s/%s?dry_run=true", kind_plural(carry_kind(live)),
                           cli_text(live, "name", "")),
                  body, &reply);
    reply = yyjson_arr_get_first(yyjson_obj_get(reply, "resources"));
    if (yyjson_equals(stored, table_at(reply, "spec." MERGE_SECRET ".value"))) {
        merge_put(doc, secret, "value", yyjson_val_mut_copy(doc, stored));
    }
    return rc;
}

/* Returns the spec of @item in the form that the cluster would store. */
static yyjson_mut_val *carry_wanted(struct carry *c, yyjson_val *item, yyjson_mut_doc *doc)
{
    struct buf *json = owned_buf(c->cli, CLI_FILE_BYTES_MAX);
    struct buf *mended = owned_buf(c->cli, CLI_FILE_BYTES_MAX);
    const struct slice credential = carry_credential(item);
    yyjson_mut_val *spec;

    cli_add_json(json, yyjson_obj_get(item, "spec"));
    mend_resource(carry_kind(item), buf_slice(json), mended);
    spec = yyjson_val_mut_copy(doc, owned_parse(c->cli, buf_slice(mended)));
    if (credential.n > 0) {
        merge_put(doc, spec, MERGE_SECRET, yyjson_mut_obj(doc));
        merge_put(doc, yyjson_mut_obj_get(spec, MERGE_SECRET), "value",
                  yyjson_mut_strn(doc, credential.p, credential.n));
    }
    carry_annotate(c, item, doc, spec);
    return spec;
}

/* Reports @item, which was deleted here, and returns whether it must be created again. A user or
 * member stays deleted unless a key needs it. Other resources restrict, or others name them. */
static bool carry_restores(struct carry *c, yyjson_val *item, bool is_quiet)
{
    const bool restores = carry_kind(item) != KIND_USER ||
                          strmap_get(&c->owners, json_slice(yyjson_obj_get(item, "name"))) != NULL;
    const char *user = carry_annotation(item, LITELLM_USER, NULL);

    if (!is_quiet) {
        (void)cli_fail(CLI_OK, "warning: %s%s was deleted here, but LiteLLM still has it; it %s",
                       carry_key(c, item).p,
                       user != NULL ? arena_printf(c->arena, " (of %s)", user) : "",
                       !restores                      ? "stays deleted"
                       : carry_kind(item) == KIND_KEY ? "returns, but its secret stays refused"
                                                      : "returns");
    }
    return restores;
}

static void carry_merge(struct carry *c, struct carry_batch *b, yyjson_val *item, yyjson_val *live,
                        bool is_last)
{
    yyjson_mut_doc *doc = owned_mut_doc(c->cli);
    yyjson_mut_val *was = yyjson_val_mut_copy(doc, yyjson_obj_get(live, "spec"));
    yyjson_mut_val *wanted = carry_wanted(c, item, doc), *spec;
    struct buf *kept = owned_buf(c->cli, SPEC_BYTES_MAX);
    const bool is_disabled = yyjson_is_true(table_at(live, "spec.disabled"));
    const enum kind kind = carry_kind(item);
    const bool is_new_key = kind == KIND_KEY && live == NULL;
    const bool was_deleted =
        live == NULL &&
        strmap_get(&c->deleted, carry_id(c, item, merge_annotation(wanted, LITELLM_ID))) != NULL;

    if ((kind == KIND_KEY && is_disabled && !is_last) ||
        (was_deleted && !carry_restores(c, item, is_last))) {
        return;
    }
    if (is_new_key && !was_deleted) {
        merge_put(doc, wanted, "disabled", yyjson_mut_true(doc));
    } else if (is_disabled && carry_annotation(live, CARRY_LOST, NULL) != NULL) {
        if (cli_opt(c->cli, OPT_ALLOW_WIDER) == NULL) {
            (void)cli_fail(CLI_OK,
                           "warning: %s stays disabled, because an earlier import found it gone; "
                           "--allow-wider enables it",
                           carry_key(c, item).p);
            return;
        }
        merge_put(doc, was, "disabled", NULL);
    }
    b->rc = carry_match_credential(c->cli, live, doc, wanted);
    spec = merge_spec(doc, kind, was, wanted, kept);
    if (is_new_key) { /* For a deleted key, this counts as a change that was made here. */
        merge_put(doc, spec, "disabled", yyjson_mut_true(doc));
    }
    if (is_last && kept->n > 0) {
        terminal_eprintf("%s keeps what was set here:%.*s\n", carry_key(c, item).p,
                         SLICE_FMT(buf_slice(kept)));
    }
    if (!yyjson_mut_equals(spec, was)) {
        carry_add(b, live != NULL ? live : item, spec);
    }
}

/* Whether the hard budget @live has become one that only counts. LiteLLM no longer has its limit,
 * so it is lost like any other rule. */
static bool carry_is_lifted(yyjson_val *item, yyjson_val *live)
{
    return live != NULL && carry_kind(item) == KIND_BUDGET &&
           yyjson_equals_str(table_at(item, "spec.mode"), "soft") &&
           !yyjson_equals_str(table_at(live, "spec.mode"), "soft");
}

static int carry_resources(struct carry *c, yyjson_val *resources, bool is_last)
{
    struct carry_batch b =
        carry_batch(c, is_last ? "Keys and credentials activated" : "Resources written");
    const size_t mark = owned_mark(c->cli);
    yyjson_val *item;
    size_t i, n;

    /* A node rebuilds all rate limits after each part that has one, so they come together. */
    for (int round = 0; round < 2; round++) {
        yyjson_arr_foreach(resources, i, n, item)
        {
            yyjson_val *live = strmap_get(&c->live, carry_key(c, item));

            if (b.rc == CLI_OK && (carry_kind(item) == KIND_LIMIT) == (round == 1) &&
                (live == NULL || carry_owns(c, live)) && !carry_is_lifted(item, live)) {
                carry_merge(c, &b, item, live, is_last);
            }
            owned_release(c->cli, mark);
        }
    }
    return carry_flush(&b);
}

/* --- what LiteLLM no longer has --- */

static int carry_disable(struct carry *c, const struct strmap *lost)
{
    struct carry_batch b = carry_batch(c, "Keys disabled, because the dump lacks them");
    const struct strmap_entry *e;

    for (size_t i = 0; (e = strmap_next(lost, &i)) != NULL;) {
        if (carry_kind(e->value) == KIND_KEY &&
            !yyjson_is_true(table_at(e->value, "spec.disabled"))) {
            yyjson_mut_doc *doc = owned_mut_doc(c->cli);
            yyjson_mut_val *spec = yyjson_val_mut_copy(doc, yyjson_obj_get(e->value, "spec"));

            merge_put(doc, spec, "disabled", yyjson_mut_true(doc));
            merge_annotate(doc, spec, CARRY_LOST, "true");
            carry_add(&b, e->value, spec);
        }
    }
    return carry_flush(&b);
}

static int carry_prune(struct carry *c, const struct strmap *lost, yyjson_val *item)
{
    const enum kind kind = carry_kind(item);
    const char *key = cli_text(table_at(item, "spec.match"), "key", "");
    yyjson_mut_doc *doc = owned_mut_doc(c->cli);
    yyjson_mut_val *nothing = yyjson_mut_obj(doc);
    struct buf *kept = owned_buf(c->cli, SPEC_BYTES_MAX);
    bool is_removable;

    if (kind == KIND_KEY ||
        strmap_get(lost, slice_str(arena_printf(c->arena, "key/%s", key))) != NULL) {
        return CLI_OK;
    }
    merge_annotate(doc, nothing, CARRY_OWNER, c->owner);
    (void)merge_spec(doc, kind, yyjson_val_mut_copy(doc, yyjson_obj_get(item, "spec")), nothing,
                     kept);
    is_removable = (kind == KIND_BUDGET || kind == KIND_LIMIT) && kept->n == 0;
    if ((!is_removable || cli_opt(c->cli, OPT_ALLOW_WIDER) == NULL) &&
        !slice_starts(slice_str(carry_annotation(item, LITELLM_ID, "")),
                      SLICE(LITELLM_BUDGET_ROW))) {
        return cli_fail(CLI_OK, "warning: %s stays, although LiteLLM no longer has it%s",
                        carry_key(c, item).p, is_removable ? "; --allow-wider deletes it" : "");
    }
    terminal_eprintf("Deleting %s, which LiteLLM no longer has.\n", carry_key(c, item).p);
    return cli_call(
        c->cli, "DELETE",
        cli_path(c->cli, "/admin/v1/%s/%s", kind_plural(kind), cli_text(item, "name", "")), NULL,
        NULL);
}

/* The master key is not in the dump, so it is lost only if another has replaced it. */
static bool carry_is_master(yyjson_val *item)
{
    return carry_kind(item) == KIND_KEY &&
           slice_starts(slice_str(carry_annotation(item, LITELLM_ID, "")), SLICE("master/"));
}

/* Portals create resources with ids too, which no dump has. A key from a printed file may lack its
 * owner, and must still be disabled when it is gone. */
static bool carry_has_imported(const struct carry *c, yyjson_val *item)
{
    const bool is_printed =
        carry_kind(item) == KIND_KEY && carry_annotation(item, LITELLM_CREATED, NULL) == NULL;

    return carry_owns(c, item) &&
           strcmp(carry_annotation(item, CARRY_OWNER, is_printed ? CARRY_DEFAULT_OWNER : ""),
                  c->owner) == 0;
}

/* Whether @item comes from the configuration, so that an import without a dump can miss it. */
static bool carry_is_configured(yyjson_val *item)
{
    const enum kind kind = carry_kind(item);

    return kind == KIND_ROUTE || kind == KIND_PROVIDER || kind == KIND_MODEL ||
           table_at(item, "spec.match.provider") != NULL;
}

/* Only the cluster can tell whether another key has the secret of a new one. */
static int carry_try_new_keys(struct carry *c, yyjson_val *resources)
{
    struct carry_batch b = carry_batch(c, NULL);
    yyjson_val *team =
        owned_parse(c->cli, SLICE("{\"kind\":\"team\",\"name\":\"" CARRY_TRIAL_TEAM "\"}"));
    yyjson_mut_doc *doc = owned_mut_doc(c->cli);
    yyjson_val *item;
    size_t i, n;

    yyjson_arr_foreach(resources, i, n, item)
    {
        if (carry_kind(item) == KIND_KEY && strmap_get(&c->live, carry_key(c, item)) == NULL) {
            yyjson_mut_val *spec = yyjson_mut_obj(doc);

            if (b.body->n == 0) {
                carry_add(&b, team, spec);
            }
            merge_put(doc, spec, "team", yyjson_mut_str(doc, CARRY_TRIAL_TEAM));
            merge_put(doc, spec, "hash", yyjson_val_mut_copy(doc, table_at(item, "spec.hash")));
            carry_add(&b, item, spec);
        }
    }
    return carry_flush(&b) == CLI_OK
               ? CLI_OK
               : cli_fail(b.rc, "nothing was changed. To take over keys from a printed file, first "
                                "run this command without --apply, and apply its file");
}

/* Finds the resources that are @lost, and refuses an import that is not safe. */
static int carry_plan(struct carry *c, yyjson_val *resources, struct strmap *lost)
{
    size_t i, n, n_new = 0, n_common = 0, n_stored = 0;
    size_t n_wider = c->result.n_wider - c->result.n_wider_settings;
    const struct strmap_entry *e;
    bool has_master = false, has_other_keys = false;
    yyjson_val *item;
    int rc;

    yyjson_arr_foreach(resources, i, n, item)
    {
        has_master = has_master || carry_is_master(item);
        (void)strmap_put(&c->owners, json_slice(table_at(item, "spec.user")), item);
    }
    for (i = 0; (e = strmap_next(&c->live, &i)) != NULL;) {
        if (!carry_has_imported(c, e->value)) {
            has_other_keys = has_other_keys || carry_kind(e->value) == KIND_KEY;
        } else if ((c->result.has_keys || carry_is_configured(e->value)) &&
                   (has_master || !carry_is_master(e->value))) {
            (void)strmap_put(lost, slice_of(e->key, e->key_n), e->value);
            n_stored += carry_kind(e->value) == KIND_KEY && !carry_is_master(e->value);
        }
    }
    yyjson_arr_foreach(resources, i, n, item)
    {
        const struct slice key = carry_key(c, item);
        yyjson_val *live = strmap_get(&c->live, key);

        /* A counter's limit was set here, so LiteLLM has not lost it. */
        if (!carry_is_lifted(item, live) || carry_annotation(live, LITELLM_COUNTER, NULL) != NULL) {
            (void)strmap_remove(lost, key);
        }
        if (carry_kind(item) == KIND_KEY && !carry_is_master(item)) {
            n_new += live == NULL;
            n_common += live != NULL;
        } else if (live != NULL && !carry_owns(c, live)) {
            (void)cli_fail(CLI_OK,
                           "warning: %s already exists here, so imported keys get that one instead "
                           "of LiteLLM's",
                           key.p);
            n_wider++;
        }
    }
    if (n_stored > 0 && n_new > 0 && n_common == 0 && cli_opt(c->cli, OPT_OWNER) == NULL) {
        return cli_fail(
            CLI_REFUSED,
            "nothing was changed, because the dump has none of the keys that were imported before. "
            "For another proxy, pass --owner NAME. To disable those keys, pass --owner %s",
            c->owner);
    }
    if (has_other_keys && (rc = carry_try_new_keys(c, resources)) != CLI_OK) {
        return rc;
    }
    if (n_wider > 0 && cli_opt(c->cli, OPT_ALLOW_WIDER) == NULL) {
        return cli_fail(CLI_REFUSED,
                        "nothing was changed, because rights would become wider than in LiteLLM; "
                        "review the report above, and pass --allow-wider to go on");
    }
    if (c->n_unaccepted > 0 && cli_opt(c->cli, OPT_ALLOW_WIDER) == NULL) {
        return cli_fail(CLI_REFUSED,
                        "nothing was changed, because of the differences above; pass their "
                        "--accept flags to go on, or --allow-wider for all");
    }
    return c->known.n_live > 0 ? carry_read_deleted(c) : CLI_OK;
}

/* --- spending --- */

static void carry_write_account(struct jsonw *w, const struct litellm_account *a)
{
    char amount[AMOUNT_TEXT_BYTES], resets[CIVIL_TEXT_BYTES];

    jsonw_obj(w);
    jsonw_kslice(w, "budget", a->budget);
    jsonw_kstr(w, "spent", amount_text(a->spent, 12, amount));
    if (a->user.n > 0) {
        jsonw_kslice(w, "value", a->user);
    }
    if (a->limit > 0) {
        jsonw_kstr(w, "limit", amount_text(a->limit, 12, amount));
    }
    if (a->rolls_over) {
        jsonw_kstr(w, "carry", amount_text(a->carry, 12, amount));
    }
    if (a->resets_ms > 0) {
        civil_text(a->resets_ms, resets);
        jsonw_kstr(w, "resets_at", resets);
    }
    jsonw_obj_end(w);
}

static int carry_spending(struct carry *c)
{
    const struct litellm_account *a = c->result.accounts;
    const size_t mark = owned_mark(c->cli);
    size_t n_sent = 0, n_charged = 0;
    int rc = CLI_OK;

    while (rc == CLI_OK && a != NULL) {
        struct buf *body = owned_buf(c->cli, CLI_FILE_BYTES_MAX);
        yyjson_val *reply = NULL;
        struct jsonw w;

        jsonw_init_obj(&w, body);
        jsonw_karr(&w, "accounts");
        for (size_t n = 0; n < CMD_IMPORTS_MAX && a != NULL; n++, n_sent++, a = a->next) {
            carry_write_account(&w, a);
        }
        jsonw_arr_end(&w);
        jsonw_obj_end(&w);
        rc = cli_call(c->cli, "POST", "/admin/v1/spending/import", body, &reply);
        n_charged += strtoul(cli_text(reply, "charged", "0"), NULL, 10);
        LITELLM_EACH (lower, yyjson_obj_get(reply, "lower")) {
            const char *user = cli_text(lower, "value", "");

            (void)cli_fail(CLI_OK,
                           "warning: budget %s%s%s: LiteLLM's spend has fallen by %s USD, which an "
                           "import does not give back; `quoratectl budget adjust` does",
                           cli_text(lower, "budget", ""), user[0] != 0 ? ", user " : "", user,
                           cli_text(lower, "by", ""));
        }
        if (rc == CLI_OK && (a == NULL || n_sent % CARRY_PROGRESS_EVERY == 0)) {
            terminal_eprintf("Accounts imported: %zu of %zu, %zu with new spending\n", n_sent,
                             c->result.n_accounts, n_charged);
        }
        owned_release(c->cli, mark);
    }
    return rc;
}

static int carry_write(struct carry *c, yyjson_val *resources, const struct strmap *lost)
{
    const struct strmap_entry *e;
    int rc = carry_disable(c, lost);

    rc = rc ? rc : carry_resources(c, resources, false);
    rc = rc ? rc : carry_spending(c);
    rc = rc ? rc : carry_read(c);
    rc = rc ? rc : carry_resources(c, resources, true);
    for (size_t i = 0; rc == CLI_OK && (e = strmap_next(lost, &i)) != NULL;) {
        rc = carry_prune(c, lost, strmap_get(&c->live, slice_of(e->key, e->key_n)));
    }
    if (rc != CLI_OK) {
        return cli_fail(rc, "the import is incomplete, and new keys may still be disabled; it is "
                            "safe to run the command again");
    }
    terminal_printf("imported: %zu resources, %zu accounts\n", yyjson_arr_size(resources),
                    c->result.n_accounts);
    return CLI_OK;
}

int carry_out(struct carry *c, yyjson_val *resources)
{
    struct strmap lost;
    int rc;

    strmap_init(&lost);
    strmap_init(&c->deleted);
    strmap_init(&c->owners);
    rc = carry_plan(c, resources, &lost);
    rc = rc ? rc : carry_write(c, resources, &lost);
    strmap_deinit(&lost);
    strmap_deinit(&c->deleted);
    strmap_deinit(&c->owners);
    return rc;
}

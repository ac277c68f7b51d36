/* The import litellm command. It reports the differences on stderr, and then either prints a
 * cluster file or, with --apply, carries the import out (carry.h). */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/spec/convert/move.h"
#include "base/spec/spec.h"
#include "base/text/split.h"
#include "client/import/carry.h"
#include "client/import/cmd_import.h"
#include "client/import/config_file.h"
#include "client/import/differences.h"
#include "client/import/merge.h"
#include "client/local.h"
#include "client/output.h"
#include "client/terminal.h"
#include "raft/command/spec_reseal.h"

#define IMPORT_DUMP_BYTES_MAX (256u << 20)
#define IMPORT_FILE_MIB_MAX   4u /* The largest file that a node applies. */
#define IMPORT_PROBE_MS       5000

static int import_read_option(struct cli *cli, enum args_option option, const char *maker,
                              struct slice *ret)
{
    struct buf *text = owned_buf(cli, IMPORT_DUMP_BYTES_MAX);
    const char *name = cli_opt(cli, option);
    const int rc = name != NULL ? cli_read_file(name, IMPORT_DUMP_BYTES_MAX, text) : CLI_OK;

    *ret = buf_slice(text);
    return rc == CLI_OK && name != NULL && text->n == 0
               ? cli_fail(CLI_REFUSED, "%s is empty; check that %s succeeded", name, maker)
               : rc;
}

/* Printing needs no cluster, so *ret stays NULL if none is configured or it does not answer. */
static int import_connect(struct cli *cli, yyjson_val **ret)
{
    struct errmsg ignored = {{0}};

    if (cli_opt(cli, OPT_APPLY) != NULL) {
        const int rc = cli_connect(cli);

        return rc ? rc : cli_get(cli, "/admin/v1/cluster", ret);
    }
    (void)local_use_running(&cli->args);
    if (args_env(&cli->args, &ignored) == 0 && http_init(&cli->http, &cli->args, &ignored) == 0) {
        cli->http.timeout_ms = IMPORT_PROBE_MS;
        /* A cluster that answers this has a quorum. */
        if (cli_peek(cli, "/admin/v1/ratecards?limit=1", NULL) == 200) {
            (void)cli_peek(cli, "/admin/v1/cluster", ret);
        }
        cli->http.timeout_ms = 0;
    }
    return CLI_OK;
}

/* The nodes may lack this shell's variables. The file therefore gets the credential encrypted for
 * @cluster, or else refers to the one that is stored there. */
static void import_seal(struct carry *c, yyjson_val *cluster, yyjson_val *item, yyjson_mut_doc *doc,
                        yyjson_mut_val *spec)
{
    yyjson_val *stored = table_at(strmap_get(&c->live, carry_key(c, item)), "spec." MERGE_SECRET);
    struct buf *place = owned_buf(c->cli, SPEC_BYTES_MAX),
               *sealed = owned_buf(c->cli, SPEC_BYTES_MAX);
    const struct slice name = json_slice(yyjson_obj_get(item, "name"));
    const struct slice credential = carry_credential(item);
    struct errmsg ignored = {{0}};
    uint8_t key[PUBLIC_KEY_BYTES];
    enum kind kind;

    if (credential.n > 0 && kind_parse(json_slice(yyjson_obj_get(item, "kind")), &kind) == 0 &&
        move_key_parse(json_slice(yyjson_obj_get(cluster, "public_key")), key, &ignored) == 0 &&
        move_seal(key, spec_aad(kind, name, place), credential, sealed) == 0) {
        merge_put(doc, spec, MERGE_SECRET, yyjson_mut_obj(doc));
        merge_put(doc, yyjson_mut_obj_get(spec, MERGE_SECRET), "value",
                  yyjson_mut_strn(doc, sealed->p, sealed->n));
    } else if (stored != NULL) {
        merge_put(doc, spec, MERGE_SECRET, yyjson_val_mut_copy(doc, stored));
    }
}

static void import_print_lines(const struct buf *notes)
{
    for (struct slice rest = buf_slice(notes); rest.n > 0;) {
        const struct slice line = split_next(&rest, '\n');

        terminal_eprintf("%.*s\n", SLICE_FMT(line));
    }
}

static void import_print_accounts(const struct litellm_account *a, struct buf *out)
{
    char amount[AMOUNT_TEXT_BYTES];

    for (; a != NULL; a = a->next) {
        if (a->carry > 0) {
            buf_printf(out,
                       "  budget %.*s starts without its rolled-over credit; run: quoratectl "
                       "budget override %.*s +%susd --reason import\n",
                       SLICE_FMT(a->budget), SLICE_FMT(a->budget),
                       amount_text(a->carry, 12, amount));
        }
        (void)amount_text(a->spent, 12, amount);
        if (a->user.n == 0 && a->spent > 0) {
            buf_printf(out,
                       "  budget %.*s starts at 0; to carry over what was spent, run: quoratectl "
                       "budget adjust %.*s -%susd --reason import\n",
                       SLICE_FMT(a->budget), SLICE_FMT(a->budget), amount);
        } else if (a->spent + a->limit > 0) {
            struct jsonw w;

            buf_printf(out, "  budget %.*s: user ", SLICE_FMT(a->budget));
            jsonw_init(&w, out);
            jsonw_slice(&w, a->user);
            buf_printf(out, " has spent %s", amount);
            buf_printf(out, "%s%s USD\n", a->limit > 0 ? " of " : "",
                       a->limit > 0 ? amount_text(a->limit, 12, amount) : "");
        }
    }
}

static void import_print(struct carry *c, yyjson_val *resources, yyjson_val *cluster)
{
    struct buf *out = owned_buf(c->cli, OUTPUT_BYTES_MAX),
               *notes = owned_buf(c->cli, OUTPUT_BYTES_MAX);
    const size_t mark = owned_mark(c->cli);
    bool has_variables = false;
    yyjson_val *item;
    size_t i, n;

    yyjson_arr_foreach(resources, i, n, item)
    {
        yyjson_mut_doc *doc = owned_mut_doc(c->cli);
        yyjson_mut_val *copy = yyjson_val_mut_copy(doc, item),
                       *spec = yyjson_mut_obj_get(copy, "spec");

        /* A file must not have even the last characters of a key. */
        merge_put(doc, yyjson_mut_obj_get(spec, ANNOTATIONS), LITELLM_KEY_NAME, NULL);
        if (cluster != NULL) {
            carry_annotate(c, item, doc, spec);
        }
        if (table_at(item, "spec." MERGE_SECRET ".env") != NULL) {
            import_seal(c, cluster, item, doc, spec);
            has_variables = has_variables || carry_credential(item).n > 0;
        }
        output_add_resource(out, owned_doc(c->cli, yyjson_mut_val_imut_copy(copy, NULL)));
        owned_release(c->cli, mark);
    }
    if (out->n > IMPORT_FILE_MIB_MAX << 20) {
        (void)cli_fail(CLI_OK,
                       "warning: `quoratectl apply` takes at most %u MiB; split this file, or "
                       "import with --apply",
                       IMPORT_FILE_MIB_MAX);
    }
    output_flush(out);
    if (has_variables) {
        terminal_eprintf("%s\n", cluster != NULL
                                     ? "The credentials from this shell's variables are encrypted, "
                                       "and only this cluster can read them."
                                     : "No cluster was reached, so the file only names the "
                                       "variables of credentials. Each node needs\nthem, also for "
                                       "a provider of the same name that the file replaces.");
    }
    import_print_accounts(c->result.accounts, notes);
    if (notes->n > 0) {
        terminal_eprintf("A file cannot hold the following. --apply carries all of it over:\n");
        buf_add_str(notes, "If you will import with --apply later, do not adjust budgets now: that "
                           "spending would count twice.\n");
    }
    import_print_lines(notes);
}

static int import_run(struct carry *c, struct litellm_source *from)
{
    const bool applies = cli_opt(c->cli, OPT_APPLY) != NULL;
    struct errmsg err = {{0}};
    yyjson_val *cluster = NULL, *resources;
    yyjson_doc *doc = NULL;
    int rc = import_connect(c->cli, &cluster);

    /* A cluster that has not been upgraded would not enforce the limits of keys' owners. */
    if (yyjson_arr_size(yyjson_obj_get(cluster, "pending_corrections")) > 0) {
        return cli_fail(CLI_REFUSED, "finish the cluster's upgrade first; see 'quoratectl doctor'");
    }
    from->lacks = cluster != NULL ? differences_lacks : NULL;
    from->arg = c;
    rc = rc || cluster == NULL ? rc : carry_read(c);
    if (rc != CLI_OK) {
        return rc;
    }
    if (litellm_convert(from, &c->result, &err) != 0 ||
        json_parse_loose_raw(buf_slice(&c->result.resources), &doc) != 0) {
        rc = cli_fail(CLI_REFUSED, "%s: %s", c->cli->args.words[0],
                      err.text[0] != 0 ? err.text : "its result is not valid JSON");
    } else {
        resources = owned_doc(c->cli, doc);
        import_print_lines(&c->result.report);
        c->n_unaccepted = differences_review(c, from);
        if (applies) {
            rc = carry_out(c, resources);
        } else {
            import_print(c, resources, cluster);
        }
    }
    litellm_result_deinit(&c->result);
    return rc;
}

int cmd_import_litellm(struct cli *cli)
{
    struct carry c = {.cli = cli, .owner = cli_opt(cli, OPT_OWNER), .arena = owned_arena(cli)};
    struct litellm_source from = {.now_ms = clock_wall_ms(clock_system()),
                                  .variable = getenv,
                                  .stores_credentials = cli_opt(cli, OPT_APPLY) != NULL,
                                  .known = &c.known,
                                  .taken = &c.taken};
    struct buf *config = owned_buf(cli, CLI_FILE_BYTES_MAX);
    int rc;

    if (cli_opt(cli, OPT_ALLOW_WIDER) != NULL && cli_opt(cli, OPT_APPLY) == NULL) {
        return cli_fail(CLI_USAGE, "--allow-wider needs --apply");
    }
    c.owner = c.owner != NULL ? c.owner : CARRY_DEFAULT_OWNER;
    strmap_init(&c.live);
    strmap_init(&c.known);
    strmap_init(&c.taken);
    rc = config_file_read(cli, cli->args.words[0], config);
    from.config = buf_slice(config);
    rc = rc ? rc : import_read_option(cli, OPT_DB, "pg_dump", &from.dump);
    rc = rc ? rc : import_read_option(cli, OPT_MODEL_INFO, "the request", &from.model_info);
    rc = rc ? rc : import_run(&c, &from);
    strmap_deinit(&c.live);
    strmap_deinit(&c.known);
    strmap_deinit(&c.taken);
    return rc;
}

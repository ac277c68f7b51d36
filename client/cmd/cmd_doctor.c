/* doctor and support-bundle. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/version/version.h"
#include "client/cmd/cmd.h"
#include "client/doctor/checks.h"
#include "client/doctor/facts.h"
#include "client/output.h"
#include "client/terminal.h"

static const struct table_column doctor_columns[] = {
    {"check", "CHECK", false}, {"status", "STATUS", false}, {"detail", "DETAIL", false}};

/* Returns the findings as an array. */
static yyjson_val *doctor_examine(struct cli *cli, yyjson_val *facts, enum checks_status *ret_worst)
{
    yyjson_doc *findings = NULL;
    struct jsonw w;
    struct buf *out = owned_buf(cli, OUTPUT_BYTES_MAX);

    jsonw_init(&w, out);
    *ret_worst = checks_run(facts, clock_wall_ms(clock_system()) / 1000, &w);
    ASSERT(json_parse_loose_raw(buf_slice(out), &findings) == 0);
    return owned_doc(cli, findings);
}

int cmd_doctor(struct cli *cli)
{
    yyjson_val *facts = owned_doc(cli, facts_collect(cli, false)), *findings;
    enum checks_status worst;
    bool is_reached;

    if (facts == NULL) {
        return CLI_REFUSED;
    }
    is_reached = yyjson_obj_get(facts, "health") != NULL;
    findings = doctor_examine(cli, facts, &worst);
    cli_show(cli, findings, doctor_columns, ARRAY_LEN(doctor_columns));
    return !is_reached ? CLI_UNREACHABLE : worst == CHECKS_FAILED ? CLI_REFUSED : CLI_OK;
}

static int doctor_save(const char *name, yyjson_mut_doc *bundle)
{
    int fd = open(name, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    FILE *f = fd >= 0 ? fdopen(fd, "w") : NULL;
    struct stat file;
    bool is_written;

    if (f == NULL) {
        return cli_fail(CLI_REFUSED, "%s: %s", name, strerror(errno));
    }
    if (fstat(fd, &file) == 0 && S_ISREG(file.st_mode)) {
        (void)fchmod(fd, 0600); /* A file that existed has kept its mode. */
    }
    is_written = yyjson_mut_write_fp(f, bundle, YYJSON_WRITE_PRETTY_TWO_SPACES, NULL, NULL) &&
                 fputc('\n', f) != EOF;
    if (fclose(f) != 0 || !is_written) {
        return cli_fail(CLI_REFUSED, "%s: %s", name, strerror(errno));
    }
    terminal_eprintf("%s: saved. It has names, addresses and amounts, and no secrets.\n", name);
    return CLI_OK;
}

int cmd_support_bundle(struct cli *cli)
{
    yyjson_val *facts = owned_doc(cli, facts_collect(cli, true)), *findings;
    char now[CIVIL_TEXT_BYTES];
    enum checks_status worst;
    yyjson_mut_doc *bundle = owned_mut_doc(cli);
    yyjson_mut_val *root;
    int rc;

    if (facts == NULL) {
        return CLI_REFUSED;
    }
    findings = doctor_examine(cli, facts, &worst);
    root = yyjson_val_mut_copy(bundle, facts);
    yyjson_mut_doc_set_root(bundle, root);
    civil_text(clock_wall_ms(clock_system()), now);
    (void)yyjson_mut_obj_add_str(bundle, root, "created", now);
    (void)yyjson_mut_obj_add_str(bundle, root, "quoratectl", QUORATE_VERSION);
    (void)yyjson_mut_obj_add_val(bundle, root, "findings", yyjson_val_mut_copy(bundle, findings));
    rc = doctor_save(cli->args.words[0], bundle);
    if (rc == CLI_OK && yyjson_mut_obj_get(root, "resources") == NULL) {
        rc = cli_fail(CLI_UNREACHABLE, "no node could be read; run 'quoratectl doctor' to see why");
    }
    return rc;
}

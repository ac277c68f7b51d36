/* `quoratectl __shim DIRECTORY AGENT [ARGUMENT]...`, which the shims of a run call (run/shim.h). It
 * becomes the real agent, or fails with the reason. */
#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "client/cmd/cmd.h"
#include "client/login/gateway.h"
#include "client/run/agent.h"
#include "client/run/config.h"
#include "client/run/environment.h"
#include "client/run/process.h"
#include "client/run/served.h"
#include "client/run/shim.h"

#define DEPTH_VARIABLE "QUORATE_SHIM_DEPTH"
#define DEPTH_MAX      32

/* The gateway reports a key's path, which has the ids of its ancestors. */
static bool shim_is_descendant(struct gateway *g, const struct plan *p, const char *key)
{
    struct gateway_call call = {.method = "GET", .path = "/v1/quorate/keys/self", .key = key};

    return gateway_call(g, &call) == CLI_OK &&
           strstr(cli_text(call.doc, "path", ""), p->id) != NULL;
}

/* A script may give the agent a child of the run's key. Any other key is replaced. */
static const char *shim_choose_key(struct gateway *g, const struct plan *p,
                                   const struct agent *agent, struct arena *a)
{
    for (struct slice rest = slice_str(agent->key_variables); rest.n > 0;) {
        const char *key = config_variable(arena_strdup(a, scan_word(&rest)), "");
        if (slice_starts(slice_str(key), SLICE("qk-")) && strcmp(key, p->key) != 0 &&
            shim_is_descendant(g, p, key)) {
            return key;
        }
    }
    return p->key;
}

static int shim_start(struct cli *cli, const char *directory, char **argv)
{
    struct arena *a = owned_arena(cli);
    const struct agent *agent = agent_find(argv[0], a);
    const char *program = shim_find_program(argv[0], a), *obstacle;
    uint64_t depth = 0;
    struct gateway g;
    struct plan plan;

    if (program == NULL) {
        return process_fail(argv[0], ENOENT);
    }
    if (agent == NULL || !plan_load(shim_plan_file(directory, a), a, &plan)) {
        return cli_fail(CLI_USAGE, "%s was not started, because its run has ended", argv[0]);
    }
    if (scan_u64(slice_str(config_variable(DEPTH_VARIABLE, "0")), DEPTH_MAX, &depth) != 0) {
        return cli_fail(CLI_USAGE,
                        "%s keeps starting itself through PATH; start the real program by its path",
                        program);
    }
    plan.command = argv;
    obstacle = agent_obstacle(&plan, argv, a);
    if (obstacle != NULL) {
        return cli_fail(CLI_USAGE, "%s", obstacle);
    }
    (void)setenv(DEPTH_VARIABLE, arena_u64(a, depth + 1), 1);
    g = (struct gateway){.cli = cli, .urls = {plan.url}, .n_urls = 1, .cacert = plan.cacert};
    plan.key = shim_choose_key(&g, &plan, agent, a);
    plan.served_model = served_for_run(&g, &plan, a);
    (void)execve(program, agent_arguments(&plan, argv, a),
                 environment_variables(&plan, argv[0], environ, a));
    return process_fail(program, errno);
}

int cmd_shim(const char *directory, char **argv)
{
    struct cli cli = {0};
    const int rc = shim_start(&cli, directory, argv);

    cli_deinit(&cli);
    return rc;
}

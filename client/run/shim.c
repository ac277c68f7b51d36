#include "client/run/shim.h"

#include <ftw.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/check.h"
#include "base/os/os.h"
#include "base/wording/cure.h"
#include "client/run/agent.h"
#include "client/run/codex.h"
#include "client/run/config.h"

#define DIRECTORY_PREFIX "/.quorate-run-"
#define OPEN_FILES_MAX   16

bool shim_is_inside(struct slice path)
{
    return slice_search(path, SLICE(DIRECTORY_PREFIX)) < path.n;
}

const char *shim_plan_file(const char *directory, struct arena *a)
{
    return arena_printf(a, "%s/plan.json", directory);
}

/* --- PATH --- */

/* Takes the next entry of a list that ends with a colon. */
static struct slice shim_next_entry(const char **rest)
{
    const struct slice entry = slice_of(*rest, strcspn(*rest, ":"));

    *rest += entry.n + 1;
    return entry;
}

const char *shim_plain_path(struct arena *a)
{
    const char *rest = arena_printf(a, "%s:", config_variable("PATH", "/bin:/usr/bin")), *path = "";

    while (*rest != 0) {
        const struct slice entry = shim_next_entry(&rest);
        path = shim_is_inside(entry) ? path : arena_printf(a, "%s:%.*s", path, SLICE_FMT(entry));
    }
    return path[0] != 0 ? path + 1 : "/bin:/usr/bin";
}

static bool shim_is_program(const char *path)
{
    struct stat st;

    return stat(path, &st) == 0 && S_ISREG(st.st_mode) && access(path, X_OK) == 0;
}

const char *shim_find_program(const char *command, struct arena *a)
{
    if (strchr(command, '/') != NULL) {
        return shim_is_program(command) ? command : NULL;
    }
    for (const char *rest = arena_printf(a, "%s:", shim_plain_path(a)); *rest != 0;) {
        const struct slice entry = shim_next_entry(&rest),
                           directory = entry.n > 0 ? entry : SLICE(".");
        const char *path = arena_printf(a, "%.*s/%s", SLICE_FMT(directory), command);
        if (shim_is_program(path)) {
            return path;
        }
    }
    return NULL;
}

/* --- the directory --- */

const char *shim_self(struct arena *a)
{
    char self[PATH_MAX];

    return os_program_path(self) ? arena_strdup(a, slice_str(self)) : NULL;
}

static bool shim_write(const struct plan *p, const char *command, struct arena *a)
{
    const char *file = arena_printf(a, "%s/bin/%s", p->directory, command);
    const char *script = arena_printf(a, "#!/bin/sh\nexec %s __shim %s %s \"$@\"\n",
                                      cure_quote(a, slice_str(shim_self(a))),
                                      cure_quote(a, slice_str(p->directory)), command);

    /* On a file system that is mounted with noexec, a shell would silently skip the shim. */
    return config_create(file, slice_str(script), true) && shim_is_program(file);
}

static bool shim_fill(const struct plan *p, struct arena *a)
{
    const struct agent *agent;
    struct buf text;
    bool ok;

    buf_init(&text, PLAN_TEXT_BYTES_MAX);
    plan_encode(p, &text);
    ok = config_create(shim_plan_file(p->directory, a), buf_slice(&text), false) &&
         mkdir(arena_printf(a, "%s/bin", p->directory), 0700) == 0 && codex_create_home(p, a);
    buf_deinit(&text);
    /* A shim for a missing agent would mislead a script that looks for one. */
    for (size_t i = 0; ok && (agent = agent_at(i)) != NULL; i++) {
        ok = shim_find_program(agent->command, a) == NULL || shim_write(p, agent->command, a);
    }
    return ok;
}

bool shim_create(struct plan *p, struct arena *a)
{
    /* Codex works without its helper programs if its home is a temporary directory. */
    const char *const places[] = {config_variable("XDG_RUNTIME_DIR", ""),
                                  arena_printf(a, "%s/.cache", config_variable("HOME", "")),
                                  config_variable("TMPDIR", ""), "/tmp",
                                  config_variable("HOME", "")};

    for (size_t i = 0; i < ARRAY_LEN(places) && shim_self(a) != NULL; i++) {
        if (places[i][0] == '/' && strchr(places[i], ':') == NULL) {
            p->directory = mkdtemp(arena_printf(a, "%s" DIRECTORY_PREFIX "XXXXXX", places[i]));
        }
        if (p->directory != NULL && shim_fill(p, a)) {
            return true;
        }
        shim_remove(p);
        p->directory = NULL;
    }
    return false;
}

static int shim_remove_one(const char *path, const struct stat *st, int type, struct FTW *at)
{
    (void)st;
    (void)type;
    (void)at;
    (void)remove(path);
    return 0;
}

void shim_remove(const struct plan *p)
{
    /* FTW_PHYS keeps it from following the links into Codex's real home. */
    if (p->directory != NULL) {
        (void)nftw(p->directory, shim_remove_one, OPEN_FILES_MAX, FTW_DEPTH | FTW_PHYS);
    }
}

#include "client/local.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/text/split.h"
#include "base/text/textfile.h"
#include "client/cli.h"

#define LOCAL_CHECKOUT  "run" /* The default directory of script/server. */
#define LOCAL_NODES_MAX 9

/* A node locks its database. Once it has stopped, its port may be another program's, which must
 * not be sent the admin token. */
static bool local_is_running(const char *node, struct arena *a)
{
    struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
    const int fd = open(arena_printf(a, "%s/data/LOCK", node), O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    const bool is_locked = fd >= 0 && fcntl(fd, F_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;

    if (fd >= 0) {
        (void)close(fd);
    }
    return is_locked;
}

/* The settings name the first node that is still a member. */
static bool local_checkout_is_running(struct arena *a)
{
    for (int i = 1; i <= LOCAL_NODES_MAX; i++) {
        const char *node = arena_printf(a, LOCAL_CHECKOUT "/n%d", i);
        if (access(node, F_OK) == 0 && access(arena_printf(a, "%s/removed", node), F_OK) != 0) {
            return local_is_running(node, a);
        }
    }
    return false;
}

static const char *local_dev_directory(struct arena *a)
{
    const char *state = getenv("XDG_STATE_HOME"), *home = getenv("HOME");

    if (state != NULL && state[0] == '/') {
        return arena_printf(a, "%s/quorate/dev", state);
    }
    return home != NULL && home[0] == '/' ? arena_printf(a, "%s/.local/state/quorate/dev", home)
                                          : NULL;
}

static const char *local_value(struct slice text, const char *name, struct arena *a)
{
    const size_t at = slice_search(text, slice_str(arena_printf(a, "export %s=", name)));
    struct slice rest = slice_of(text.p + at, text.n - at);

    (void)split_next(&rest, '"');
    return arena_strdup(a, split_next(&rest, '"'));
}

static bool local_are_loopback(const char *urls)
{
    const struct slice host = SLICE("http://127.0.0.1:");
    uint64_t port;

    for (struct slice rest = slice_str(urls); rest.n > 0;) {
        const struct slice url = scan_word(&rest);
        if (!slice_starts(url, host) ||
            scan_u64(slice_of(url.p + host.n, url.n - host.n), UINT16_MAX, &port) != 0) {
            return false;
        }
    }
    return urls[0] != 0;
}

bool local_parse(struct slice text, struct arena *a, struct local_env *ret)
{
    ret->gateways = local_value(text, "QUORATE_GATEWAYS", a);
    ret->endpoint = local_value(text, "QUORATE_ENDPOINT", a);
    ret->key = local_value(text, "QUORATE_KEY", a);
    return local_are_loopback(ret->gateways) &&
           (ret->endpoint[0] == 0 || local_are_loopback(ret->endpoint));
}

/* A file that came with somebody's repository is not private, and must not redirect anything. */
static bool local_load(const char *directory, struct arena *a)
{
    const char *file = arena_printf(a, "%s/env", directory);
    struct local_env env;
    char space[4096];
    struct slice text;
    struct stat st;

    if (stat(file, &st) != 0 || st.st_uid != geteuid() || (st.st_mode & 077) != 0 ||
        textfile_read(file, space, sizeof space, &text) != 0 || !local_parse(text, a, &env)) {
        return false;
    }
    (void)setenv("QUORATE_GATEWAYS", env.gateways, 1);
    (void)setenv("QUORATE_KEY", env.key, 0);
    (void)setenv("QUORATE_ENDPOINT", env.endpoint, 0);
    (void)setenv("QUORATE_TOKEN_FILE", arena_printf(a, "%s/admin.token", directory), 0);
    (void)cli_fail(CLI_OK, "note: using the development cluster of %s", file);
    return true;
}

/* Even an empty variable shows that a script meant another cluster. `run` sets QUORATE_GATEWAYS,
 * so its program does not become an admin. */
bool local_use_running(const struct args *a)
{
    struct arena arena;
    const char *dev;
    bool found;

    if (a->n_endpoints > 0 || a->value[OPT_TOKEN_FILE] != NULL || a->value[OPT_PROXY] != NULL ||
        a->value[OPT_CACERT] != NULL || getenv("QUORATE_ENDPOINT") != NULL ||
        getenv("QUORATE_TOKEN_FILE") != NULL || getenv("QUORATE_GATEWAYS") != NULL) {
        return false;
    }
    arena_init(&arena, NULL);
    dev = local_dev_directory(&arena);
    found = (local_checkout_is_running(&arena) && local_load(LOCAL_CHECKOUT, &arena)) ||
            (dev != NULL && local_is_running(dev, &arena) && local_load(dev, &arena));
    arena_deinit(&arena);
    return found;
}

void local_use_checkout(void)
{
    struct arena arena;

    arena_init(&arena, NULL);
    (void)local_load(LOCAL_CHECKOUT, &arena);
    arena_deinit(&arena);
}

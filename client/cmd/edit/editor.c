#include "client/cmd/edit/editor.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "client/cli.h"
#include "client/run/config.h"
#include "client/run/process.h"
#include "client/run/shim.h"

#define EDITOR_WAIT_MS 60000

static char *editor_create_directory(struct arena *a)
{
    const char *const places[] = {config_variable("XDG_RUNTIME_DIR", "/dev/shm"), "/dev/shm",
                                  config_variable("TMPDIR", "/tmp")};
    char *directory = NULL;

    for (size_t i = 0; i < ARRAY_LEN(places) && directory == NULL; i++) {
        directory = mkdtemp(arena_printf(a, "%s/quoratectl-edit-XXXXXX", places[i]));
    }
    return directory;
}

/* The variable may hold arguments, as in "code --wait". */
static int editor_open(struct process *p, char *file, struct arena *a)
{
    const char *editor = config_variable("VISUAL", config_variable("EDITOR", "vi"));
    char shell[] = "/bin/sh", flag[] = "-c";
    char *const argv[] = {shell, flag, arena_printf(a, "exec %s \"$1\"", editor),
                          shell, file, NULL};
    bool is_running = process_start(p, argv, environ);

    while (is_running) {
        is_running = !process_wait(p, EDITOR_WAIT_MS);
    }
    return p->exit_code == 0
               ? CLI_OK
               : cli_fail(CLI_REFUSED,
                          "the editor '%s' exited with %d, so nothing was changed; VISUAL or "
                          "EDITOR selects another",
                          editor, p->exit_code);
}

static void editor_release_signals(const struct process *p)
{
    for (int signo = 1; signo < NSIG; signo++) {
        if (sigismember(&p->held, signo) == 1) {
            (void)signal(signo, SIG_DFL);
        }
    }
    (void)sigprocmask(SIG_SETMASK, &p->original, NULL);
}

int editor_run(struct buf *text)
{
    char *directory, *file;
    struct process p;
    struct arena a;
    int rc;

    arena_init(&a, NULL);
    process_hold_signals(&p);
    directory = editor_create_directory(&a);
    file = directory != NULL ? arena_printf(&a, "%s/" EDITOR_FILE, directory) : NULL;
    if (file == NULL || !config_create(file, buf_slice(text), false)) {
        rc = cli_fail(CLI_REFUSED, "cannot create a temporary file: %s", strerror(errno));
    } else {
        rc = editor_open(&p, file, &a);
    }
    if (rc == CLI_OK) {
        buf_deinit(text);
        rc = cli_read_file(file, CLI_FILE_BYTES_MAX, text);
    }
    shim_remove(&(struct plan){.directory = directory}); /* With the editor's backup files. */
    editor_release_signals(&p);
    arena_deinit(&a);
    return rc;
}

/* Tests what the filters, Landlock and a helper's limits forbid. Each check runs in a child
 * process, because confinement cannot be undone. */
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <sched.h>
#include <semaphore.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ptrace.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/check.h"
#include "node/sandbox/helper.h"
#include "node/sandbox/landlock.h"
#include "node/sandbox/seccomp.h"
#include "tests/unit/scratch.h"

#define UNAVAILABLE 77
#define TOKEN       UINT64_C(0x0123456789abcdef)

#define FAILS(call, code) ((call) == -1 && errno == (code))

static char **arguments;
static char *const exit_3[] = {"sh", "-c", "exit 3", NULL};

static void expect_exit(void (*run)(void), int code)
{
    const pid_t pid = fork();
    int status;

    if (pid == 0) {
        run();
        _exit(0);
    }
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_true(WIFEXITED(status));
    if (WEXITSTATUS(status) == UNAVAILABLE) {
        print_message("SKIP file access: this kernel has no Landlock\n");
        skip();
    }
    assert_int_equal(WEXITSTATUS(status), code);
}

static void confine(uint64_t token)
{
    if (seccomp_confine_daemon((struct seccomp_exceptions){.exec_token = token}, NULL) != 0) {
        _exit(UNAVAILABLE);
    }
}

/* --- the daemon's filter --- */

static void *try_exec(void *go)
{
    (void)sem_wait(go);
    ASSERT(FAILS(execv("/bin/sh", exit_3), EPERM));
    return NULL;
}

static void run_forbidden(void)
{
    char from = 1, to;
    pthread_t earlier, later;
    sem_t go;

    ASSERT(sem_init(&go, 0, 0) == 0 && pthread_create(&earlier, NULL, try_exec, &go) == 0);
    confine(0);
    ASSERT(pthread_create(&later, NULL, try_exec, &go) == 0);
    ASSERT(sem_post(&go) == 0 && sem_post(&go) == 0);
    ASSERT(pthread_join(earlier, NULL) == 0 && pthread_join(later, NULL) == 0);
    seccomp_execute(0, "/bin/sh", (char **)exit_3);
    ASSERT(FAILS(syscall(SYS_execveat, AT_FDCWD, "/bin/sh", exit_3, environ, 0), EPERM));
    ASSERT(FAILS(syscall(SYS_ptrace, PTRACE_TRACEME, 0, 0, 0), EPERM));
    ASSERT(FAILS(syscall(SYS_process_vm_readv, getpid(), &(struct iovec){&to, 1}, 1,
                         &(struct iovec){&from, 1}, 1, 0),
                 EPERM));
    ASSERT(FAILS(unshare(0), EPERM));
    ASSERT(FAILS(syscall(SYS_clone, CLONE_NEWUSER | CLONE_FS, 0, 0, 0, 0), EPERM)); /* Or EINVAL. */
    ASSERT(socket(AF_INET, SOCK_STREAM, 0) >= 0 && open("/dev/null", O_RDONLY) >= 0);
}

static void forbidden_calls_fail_in_all_threads(void **state)
{
    (void)state;
    expect_exit(run_forbidden, 0);
}

#ifdef __x86_64__
static void exit_unavailable(int signo)
{
    (void)signo;
    _exit(UNAVAILABLE);
}

static void run_other_abis(void)
{
    int result = 20; /* getpid() of i386. */

    confine(0);
    ASSERT(FAILS(syscall(0x40000000 | SYS_getpid), EPERM));
    (void)signal(SIGSEGV, exit_unavailable); /* The kernel has no i386 emulation. */
    __asm__ volatile("int $0x80" : "+a"(result) : : "memory", "r8", "r9", "r10", "r11");
    ASSERT(result == -EPERM);
}

static void other_abis_are_refused(void **state)
{
    (void)state;
    expect_exit(run_other_abis, 0);
}
#endif

static void run_restart(void)
{
    static char *const exit_4[] = {"sh", "-c", "exit 4", NULL};

    confine(TOKEN);
    ASSERT(FAILS(execv("/bin/sh", exit_3), EPERM));
    seccomp_execute(TOKEN ^ 1, "/bin/sh", (char **)exit_3);
    seccomp_execute(TOKEN ^ UINT64_C(1) << 63, "/bin/sh", (char **)exit_3);
    seccomp_execute(TOKEN, "/bin/sh", (char **)exit_4);
}

static void only_the_token_starts_a_program(void **state)
{
    (void)state;
    expect_exit(run_restart, 4);
}

/* --- Landlock --- */

static char directory[SCRATCH_DIR_BYTES];

static void run_landlock(void)
{
    struct landlock l;

    ASSERT(chdir(directory) == 0 && mkdir("read", 0700) == 0 && mkdir("write", 0700) == 0);
    ASSERT(creat("read/file", 0600) >= 0 && creat("other", 0600) >= 0);
    if (landlock_init(&l, NULL) != 0) {
        _exit(UNAVAILABLE);
    }
    ASSERT(landlock_allow(&l, "read", LANDLOCK_READ) == 0);
    ASSERT(landlock_allow(&l, "write", LANDLOCK_WRITE) == 0);
    ASSERT(landlock_allow(&l, "missing", LANDLOCK_READ) == ENOENT);
    ASSERT(landlock_enforce(&l, NULL) == 0);
    ASSERT(open("read/file", O_RDONLY) >= 0 && FAILS(open("read/file", O_WRONLY), EACCES));
    ASSERT(FAILS(open("other", O_RDONLY), EACCES) && FAILS(creat("new", 0600), EACCES));
    ASSERT(mkdir("write/a", 0700) == 0 && creat("write/file", 0600) >= 0);
    ASSERT(rename("write/file", "write/a/file") == 0);
    ASSERT(FAILS(symlink("..", "write/link"), EACCES));
}

static void landlock_allows_only_what_is_listed(void **state)
{
    (void)state;
    assert_true(scratch_create(directory));
    expect_exit(run_landlock, 0);
    assert_true(scratch_remove(directory));
}

/* --- helpers --- */

static const char *secret; /* Points into the environment. */

static bool is_isolated(int fd)
{
    bool ok = *secret == 0 && getenv("PATH") == NULL && FAILS(open("/dev/null", O_RDONLY), EPERM) &&
              FAILS(socket(AF_INET, SOCK_STREAM, 0), EPERM) && FAILS(kill(0, 0), EPERM) &&
              FAILS(execv("/bin/sh", exit_3), EPERM) && FAILS(write(STDERR_FILENO, "", 1), EBADF);

    for (int other = fd + 1; other < 64; other++) {
        ok = ok && FAILS(close(other), EBADF);
    }
    return ok;
}

/* The first byte says what to do. */
static void serve(int fd)
{
    char what, reply = 'y';

    ASSERT(helper_read(fd, &what, 1) && what != 'c');
    if (what == 'h') {
        (void)helper_read(fd, &what, 1);
    } else if (what == 'i') {
        reply = is_isolated(fd) ? 'y' : 'n';
    } else if (what == 'm') {
        void *volatile p = malloc(HELPER_MEMORY_BYTES);
        reply = p == NULL ? 'y' : 'n';
    }
    (void)helper_write(fd, &reply, 1);
}

static int ask(char what, unsigned time_ms)
{
    struct helper h;
    char reply;
    int rv;

    ASSERT(helper_open(&h, time_ms));
    rv = helper_send(&h, &what, 1);
    rv = rv != 0 ? rv : helper_receive(&h, &reply, 1);
    helper_close(&h);
    return rv != 0 ? rv : reply;
}

static void run_helpers(void)
{
    secret = getenv("PATH");
    ASSERT(secret != NULL && dup2(STDERR_FILENO, 40) == 40);
    confine(0);
    ASSERT(helper_start_supervisor(arguments, serve, NULL) == 0);
    helper_configure(true);
    ASSERT(ask('i', HELPER_TIME_MS) == 'y');
    ASSERT(ask('c', HELPER_TIME_MS) == Q_ERESET && ask('i', HELPER_TIME_MS) == 'y');
    ASSERT(ask('h', 50) == Q_ETIMEDOUT && ask('i', HELPER_TIME_MS) == 'y');
    ASSERT(helper_is_sanitized() || ask('m', HELPER_TIME_MS) == 'y');
    ASSERT(helper_check_supervisor());
    helper_stop_supervisor();
    ASSERT(FAILS(waitpid(-1, NULL, WNOHANG), ECHILD) && !helper_open(&(struct helper){0}, 1));
}

static void a_helper_has_nothing_and_fails_alone(void **state)
{
    (void)state;
    expect_exit(run_helpers, 0);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(forbidden_calls_fail_in_all_threads),
#ifdef __x86_64__
        cmocka_unit_test(other_abis_are_refused),
#endif
        cmocka_unit_test(only_the_token_starts_a_program),
        cmocka_unit_test(landlock_allows_only_what_is_listed),
        cmocka_unit_test(a_helper_has_nothing_and_fails_alone),
    };

    (void)argc;
    arguments = argv;
    return cmocka_run_group_tests(tests, NULL, NULL);
}

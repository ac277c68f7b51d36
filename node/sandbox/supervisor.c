#include "node/sandbox/supervisor.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/check.h"
#include "base/mem.h"
#include "base/plant.h"
#include "node/sandbox/helper.h"
#include "node/sandbox/seccomp.h"

#define SUPERVISOR_HELPERS_MAX 256 /* No fewer than the parser threads, which wait for one each. */
#define SUPERVISOR_RETRY_MS    500
#define SUPERVISOR_PARENT_FD   3 /* In both kinds of process, the only one that is inherited. */
#define SUPERVISOR_NICENESS    10

struct child {
    pid_t pid;
    int channel;    /* It hangs up when the helper dies. */
    int connection; /* It hangs up when the daemon is done; -1 while the helper is idle. */
};

static struct {
    void (*serve)(int fd);
    char *title; /* The memory behind /proc/PID/cmdline. */
    size_t title_bytes;
    bool uses_seccomp;
    bool cannot_fork; /* A planted fault. */
    struct child children[SUPERVISOR_HELPERS_MAX];
    size_t n;
} supervisor;

/* --- passing descriptors --- */

struct fd_message {
    struct msghdr header;
    struct iovec data;
    char byte;
    _Alignas(struct cmsghdr) char control[CMSG_SPACE(sizeof(int))];
};

static void supervisor_message_init(struct fd_message *m)
{
    memset(m, 0, sizeof *m);
    m->data = (struct iovec){&m->byte, 1};
    m->header.msg_iov = &m->data;
    m->header.msg_iovlen = 1;
    m->header.msg_control = m->control;
    m->header.msg_controllen = sizeof m->control;
}

bool supervisor_send(int socket, int fd)
{
    const struct cmsghdr rights = {
        .cmsg_len = CMSG_LEN(sizeof fd), .cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS};
    struct fd_message m;

    supervisor_message_init(&m);
    memcpy(m.control, &rights, sizeof rights);
    memcpy(m.control + CMSG_LEN(0), &fd, sizeof fd);
    return sendmsg(socket, &m.header, MSG_NOSIGNAL | MSG_DONTWAIT) == 1;
}

/* Returns false when the parent is gone. *@ret is -1 if the descriptor could not be received. */
static bool supervisor_receive(int *ret)
{
    struct fd_message m;
    ssize_t n;

    supervisor_message_init(&m);
    do {
        n = recvmsg(SUPERVISOR_PARENT_FD, &m.header, 0);
    } while (n < 0 && errno == EINTR);
    *ret = -1;
    if (n == 1 && m.header.msg_controllen >= CMSG_LEN(sizeof *ret)) {
        memcpy(ret, m.control + CMSG_LEN(0), sizeof *ret);
    }
    return n == 1;
}

/* --- leaving the parent behind --- */

static void supervisor_close_from(int first)
{
    struct rlimit limit;

    if (syscall(SYS_close_range, first, ~0u, 0) == 0 || getrlimit(RLIMIT_NOFILE, &limit) != 0) {
        return;
    }
    for (rlim_t fd = (rlim_t)first; fd < limit.rlim_cur && fd < (1u << 20); fd++) {
        (void)close((int)fd);
    }
}

/* Keeps only @fd, as SUPERVISOR_PARENT_FD. The standard streams become a pipe that leads nowhere,
 * because there may be no /dev/null. */
static bool supervisor_keep_only(int fd)
{
    const int kept = fcntl(fd, F_DUPFD, SUPERVISOR_PARENT_FD + 1);
    int ends[2];

    if (kept < 0 || pipe(ends) != 0) {
        return false;
    }
    (void)close(ends[1]);
    for (int i = 0; i < SUPERVISOR_PARENT_FD; i++) {
        if (dup2(ends[0], i) < 0) {
            return false;
        }
    }
    if (dup2(kept, SUPERVISOR_PARENT_FD) < 0) {
        return false;
    }
    supervisor_close_from(SUPERVISOR_PARENT_FD + 1);
    return true;
}

/* Under its own @name, the process is not mistaken for a daemon by tools that look for one. */
static void supervisor_detach(pid_t parent, int fd, const char *name)
{
    const size_t n = strlen(name);

    if (prctl(PR_SET_PDEATHSIG, SIGKILL) != 0 || getppid() != parent || !supervisor_keep_only(fd)) {
        _exit(1);
    }
    mem_wipe(supervisor.title, supervisor.title_bytes);
    memcpy(supervisor.title, name, n < supervisor.title_bytes ? n : supervisor.title_bytes - 1);
    (void)prctl(PR_SET_NAME, name);
}

/* Provider keys are often in the environment. The kernel has put the arguments side by side. */
static void supervisor_forget(char **argv)
{
    supervisor.title = argv[0];
    for (char **s = argv; *s != NULL; s++) {
        const size_t n = strlen(*s) + 1;
        supervisor.title_bytes += *s == supervisor.title + supervisor.title_bytes ? n : 0;
        mem_wipe(*s, n);
    }
    for (char **s = environ; *s != NULL; s++) {
        mem_wipe(*s, strlen(*s));
    }
    environ[0] = NULL;
}

/* A terminal and systemd signal the whole group, but a daemon that drains still needs helpers. */
static void supervisor_set_signals(void)
{
    static const int ignored[] = {SIGTERM, SIGINT, SIGHUP, SIGPIPE};
    static const int fatal[] = {SIGSEGV, SIGBUS, SIGILL, SIGFPE, SIGABRT};

    for (size_t i = 0; i < ARRAY_LEN(ignored); i++) {
        (void)signal(ignored[i], SIG_IGN);
    }
    for (size_t i = 0; i < ARRAY_LEN(fatal); i++) {
        (void)signal(fatal[i], SIG_DFL);
    }
}

/* --- a helper --- */

/* It can only fail if the limit is lower already. */
static void supervisor_limit(int resource, rlim_t value)
{
    (void)setrlimit((unsigned)resource, &(struct rlimit){value, value});
}

static _Noreturn void supervisor_become_helper(pid_t parent, int channel)
{
    int connection;

    supervisor_detach(parent, channel, "quorate-helper");
    (void)setpriority(PRIO_PROCESS, 0, SUPERVISOR_NICENESS);
    if (!helper_is_sanitized()) { /* A sanitizer reserves terabytes. */
        supervisor_limit(RLIMIT_AS, HELPER_MEMORY_BYTES);
    }
    supervisor_limit(RLIMIT_CPU, HELPER_TIME_MS / 1000);
    supervisor_limit(RLIMIT_CORE, 0);
    supervisor_limit(RLIMIT_FSIZE, 0);
    supervisor_limit(RLIMIT_NPROC, 0);
    supervisor_limit(RLIMIT_NOFILE, SUPERVISOR_PARENT_FD + 2); /* The connection is the last. */
    /* Where the supervisor has a filter, a helper never runs without its own. */
    if (supervisor.uses_seccomp && seccomp_confine_helper(NULL) != 0) {
        _exit(1);
    }
    if (supervisor_receive(&connection) && connection >= 0) {
        supervisor.serve(connection);
    }
    _exit(0);
}

/* --- supervising --- */

/* Returns the idle helper, which it starts if there is none. Returns NULL if that fails. */
static struct child *supervisor_idle_helper(void)
{
    const pid_t self = getpid();
    int ends[2];
    pid_t pid;

    for (size_t i = 0; i < supervisor.n; i++) {
        if (supervisor.children[i].connection < 0) {
            return &supervisor.children[i];
        }
    }
    if (supervisor.n == SUPERVISOR_HELPERS_MAX ||
        socketpair(AF_UNIX, SOCK_SEQPACKET, 0, ends) != 0) {
        return NULL;
    }
    pid = supervisor.cannot_fork ? -1 : fork();
    if (pid == 0) {
        supervisor_become_helper(self, ends[1]);
    }
    (void)close(ends[1]);
    if (pid < 0) {
        (void)close(ends[0]);
        return NULL;
    }
    supervisor.children[supervisor.n] = (struct child){pid, ends[0], -1};
    return &supervisor.children[supervisor.n++];
}

static void supervisor_end_helper(struct child *c)
{
    (void)kill(c->pid, SIGKILL);
    (void)waitpid(c->pid, NULL, 0);
    (void)close(c->channel);
    if (c->connection >= 0) {
        (void)close(c->connection);
    }
    *c = supervisor.children[--supervisor.n];
}

static void supervisor_assign(int connection)
{
    struct child *c = supervisor_idle_helper();

    if (c != NULL && send(connection, "", 1, MSG_DONTWAIT) == 1 &&
        supervisor_send(c->channel, connection)) {
        c->connection = connection;
    } else {
        (void)close(connection);
    }
}

/* Returns false when the daemon has closed its socket. */
static bool supervisor_step(void)
{
    struct pollfd fds[1 + 2 * SUPERVISOR_HELPERS_MAX] = {{SUPERVISOR_PARENT_FD, POLLIN, 0}};
    bool has_idle = false, replenishes;
    size_t n = 1;
    int connection;

    for (size_t i = 0; i < supervisor.n; i++) { /* A hang-up is reported without being asked for. */
        fds[n++] = (struct pollfd){.fd = supervisor.children[i].channel};
        fds[n++] = (struct pollfd){.fd = supervisor.children[i].connection};
        has_idle = has_idle || supervisor.children[i].connection < 0;
    }
    /* An idle helper that has died is replaced after a pause, in case the next dies too. */
    replenishes = poll(fds, n, has_idle ? -1 : SUPERVISOR_RETRY_MS) == 0;
    for (size_t i = supervisor.n; i-- > 0;) {
        if ((fds[1 + 2 * i].revents | fds[2 + 2 * i].revents) != 0) {
            supervisor_end_helper(&supervisor.children[i]);
        }
    }
    if (fds[0].revents != 0) {
        if (!supervisor_receive(&connection)) {
            return false;
        }
        if (connection >= 0) {
            supervisor_assign(connection);
        }
        replenishes = true;
    }
    if (replenishes) {
        (void)supervisor_idle_helper();
    }
    return true;
}

void supervisor_run(pid_t daemon, int control, char **argv, void (*serve)(int fd))
{
    char confines;

    supervisor.serve = serve;
    supervisor.cannot_fork = PLANTED(no_helper); /* Its name is in the environment. */
    supervisor_set_signals();
    (void)prctl(PR_SET_DUMPABLE, 0); /* The helpers hold clients' documents. */
    supervisor_forget(argv);
    supervisor_detach(daemon, control, "quorate-super");
    if (chdir("/") != 0 || read(SUPERVISOR_PARENT_FD, &confines, 1) != 1) {
        _exit(1);
    }
    supervisor.uses_seccomp =
        confines != 0 && seccomp_confine_daemon((struct seccomp_exceptions){0}, NULL) == 0;
    (void)supervisor_idle_helper();
    while (supervisor_step()) {
    }
    while (supervisor.n > 0) {
        supervisor_end_helper(&supervisor.children[0]);
    }
    _exit(0);
}

#include "node/sandbox/seccomp.h"

#include <errno.h>
#include <linux/audit.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sched.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/check.h"
#include "base/plant.h"

void seccomp_execute(uint64_t exec_token, const char *program, char **argv)
{
    /* execve() ignores a fourth argument, but a filter sees it. */
    (void)syscall(SYS_execve, program, argv, environ, exec_token);
}

#if defined(__x86_64__) && defined(__LP64__)
#define FILTER_ARCH AUDIT_ARCH_X86_64
#elif defined(__AARCH64EL__)
#define FILTER_ARCH AUDIT_ARCH_AARCH64
#endif

#ifdef FILTER_ARCH

#define FILTER_LENGTH_MAX 160
#define FILTER_X32_CALLS  0x40000000u /* They have the architecture of x86-64, and this bit. */
#define FILTER_DENY       (SECCOMP_RET_ERRNO | EPERM)
#define FILTER_NAMESPACES                                                                         \
    (CLONE_NEWNS | CLONE_NEWCGROUP | CLONE_NEWUTS | CLONE_NEWIPC | CLONE_NEWUSER | CLONE_NEWPID | \
     CLONE_NEWNET)
/* The offset of an argument's lower half. Both architectures are little-endian. */
#define FILTER_ARG(i) (offsetof(struct seccomp_data, args) + (i) * sizeof(uint64_t))

/* The daemon's libraries use other calls from one version to the next, so its list says what is
 * forbidden. io_uring is on it because its operations bypass the filter. */
static const uint32_t filter_daemon_denied[] = {
    /* Programs and other processes. */
    SYS_execve,
    SYS_execveat,
    SYS_ptrace,
    SYS_process_vm_readv,
    SYS_process_vm_writev,
    SYS_process_madvise,
    SYS_pidfd_getfd,
    SYS_kcmp,
    /* Namespaces and mounts. */
    SYS_unshare,
    SYS_setns,
    SYS_chroot,
    SYS_pivot_root,
    SYS_mount,
    SYS_umount2,
    SYS_fsopen,
    SYS_fsconfig,
    SYS_fsmount,
    SYS_fspick,
    SYS_move_mount,
    SYS_open_tree,
    SYS_mount_setattr,
    SYS_open_by_handle_at,
    /* The kernel and the machine. */
    SYS_bpf,
    SYS_perf_event_open,
    SYS_userfaultfd,
    SYS_io_uring_setup,
    SYS_io_uring_enter,
    SYS_io_uring_register,
    SYS_keyctl,
    SYS_add_key,
    SYS_request_key,
    SYS_init_module,
    SYS_finit_module,
    SYS_delete_module,
    SYS_kexec_load,
    SYS_kexec_file_load,
    SYS_reboot,
    SYS_swapon,
    SYS_swapoff,
    SYS_acct,
    SYS_settimeofday,
    SYS_clock_settime,
#ifdef __x86_64__
    SYS_iopl,
    SYS_ioperm,
    SYS_modify_ldt,
    SYS_uselib,
#endif
};

static const uint32_t filter_helper_allowed[] = {
    /* Its connection. */
    SYS_read, SYS_write, SYS_recvmsg, SYS_close,
    /* The allocator, and the seeds of hash tables. */
    SYS_brk, SYS_mmap, SYS_mremap, SYS_munmap, SYS_mprotect, SYS_madvise, SYS_futex, SYS_getrandom,
#ifdef __SANITIZE_THREAD__
    /* The sanitizer's own thread would spin if it could not sleep. */
    SYS_nanosleep,
#endif
    /* Being stopped, continued and ended. */
    SYS_restart_syscall, SYS_rt_sigreturn, SYS_rt_sigprocmask, SYS_exit, SYS_exit_group};

struct filter {
    struct sock_filter v[FILTER_LENGTH_MAX];
    unsigned short n;
};

static void filter_add(struct filter *f, struct sock_filter instruction)
{
    ASSERT(f->n < FILTER_LENGTH_MAX);
    f->v[f->n++] = instruction;
}

static void filter_load(struct filter *f, size_t offset)
{
    filter_add(f, (struct sock_filter)BPF_STMT(BPF_LD | BPF_W | BPF_ABS, (uint32_t)offset));
}

static void filter_return(struct filter *f, uint32_t action)
{
    filter_add(f, (struct sock_filter)BPF_STMT(BPF_RET | BPF_K, action));
}

/* The next @length instructions run only if the loaded word passes @test against @value. */
static void filter_if(struct filter *f, uint16_t test, uint32_t value, uint8_t length)
{
    filter_add(f, (struct sock_filter)BPF_JUMP(BPF_JMP | test | BPF_K, value, 0, length));
}

static void filter_return_if(struct filter *f, uint16_t test, uint32_t value, uint32_t action)
{
    filter_if(f, test, value, 1);
    filter_return(f, action);
}

/* Leaves the call's number loaded. */
static void filter_begin(struct filter *f)
{
    f->n = 0;
    filter_load(f, offsetof(struct seccomp_data, arch));
    filter_add(f, (struct sock_filter)BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, FILTER_ARCH, 1, 0));
    filter_return(f, FILTER_DENY);
    filter_load(f, offsetof(struct seccomp_data, nr));
    filter_return_if(f, BPF_JGE, FILTER_X32_CALLS, FILTER_DENY);
}

static void filter_deny_argument(struct filter *f, uint32_t call, unsigned arg, uint16_t test,
                                 uint32_t value)
{
    filter_if(f, BPF_JEQ, call, 4);
    filter_load(f, FILTER_ARG(arg));
    filter_return_if(f, test, value, FILTER_DENY);
    filter_return(f, SECCOMP_RET_ALLOW);
}

static void filter_allow_exec(struct filter *f, uint64_t token)
{
    filter_if(f, BPF_JEQ, SYS_execve, 6);
    filter_load(f, FILTER_ARG(3));
    filter_if(f, BPF_JEQ, (uint32_t)token, 3);
    filter_load(f, FILTER_ARG(3) + sizeof(uint32_t));
    filter_return_if(f, BPF_JEQ, (uint32_t)(token >> 32), SECCOMP_RET_ALLOW);
    filter_return(f, FILTER_DENY);
}

static int filter_install(struct filter *f, struct errmsg *err)
{
    const struct sock_fprog program = {f->n, f->v};
    long rv;

    if (PLANTED(no_seccomp)) {
        errmsg_set(err, "seccomp: %s", strerror(ENOSYS));
        return Q_EPERM;
    }
    if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0) {
        errmsg_set(err, "no_new_privs: %s", strerror(errno));
        return Q_EPERM;
    }
    /* Without SPEC_ALLOW, kernels before 5.16 slow the process down. Those before 4.17 lack it. */
    rv = syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER,
                 SECCOMP_FILTER_FLAG_TSYNC | SECCOMP_FILTER_FLAG_SPEC_ALLOW, &program);
    if (rv < 0 && errno == EINVAL) {
        rv = syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, SECCOMP_FILTER_FLAG_TSYNC, &program);
    }
    if (rv != 0) {
        errmsg_set(err, "seccomp: %s", rv < 0 ? strerror(errno) : "a thread has another filter");
        return Q_EPERM;
    }
    return 0;
}

int seccomp_confine_daemon(struct seccomp_exceptions allowed, struct errmsg *err)
{
    struct filter f;

    filter_begin(&f);
    if (allowed.exec_token != 0) {
        filter_allow_exec(&f, allowed.exec_token);
    }
    if (allowed.ptrace) {
        filter_return_if(&f, BPF_JEQ, SYS_ptrace, SECCOMP_RET_ALLOW);
    }
    for (size_t i = 0; i < ARRAY_LEN(filter_daemon_denied); i++) {
        filter_return_if(&f, BPF_JEQ, filter_daemon_denied[i], FILTER_DENY);
    }
    /* A filter cannot read the flags of clone3(). After ENOSYS, the C library uses clone(). */
    filter_return_if(&f, BPF_JEQ, SYS_clone3, SECCOMP_RET_ERRNO | ENOSYS);
    filter_deny_argument(&f, SYS_clone, 0, BPF_JSET, FILTER_NAMESPACES);
    /* It would type commands into the shell that started the daemon. */
    filter_deny_argument(&f, SYS_ioctl, 1, BPF_JEQ, TIOCSTI);
    filter_return(&f, SECCOMP_RET_ALLOW);
    return filter_install(&f, err);
}

int seccomp_confine_helper(struct errmsg *err)
{
    struct filter f;

    filter_begin(&f);
    for (size_t i = 0; i < ARRAY_LEN(filter_helper_allowed); i++) {
        filter_return_if(&f, BPF_JEQ, filter_helper_allowed[i], SECCOMP_RET_ALLOW);
    }
    filter_return(&f, FILTER_DENY);
    return filter_install(&f, err);
}

#else

int seccomp_confine_helper(struct errmsg *err)
{
    (void)prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0);
    errmsg_set(err, "seccomp: there are filters only for x86-64 and arm64");
    return Q_EPERM;
}

int seccomp_confine_daemon(struct seccomp_exceptions allowed, struct errmsg *err)
{
    (void)allowed;
    return seccomp_confine_helper(err);
}

#endif

/* The handler may interrupt anything, so it takes no lock of ours, allocates nothing and opens no
 * file. All that it needs is prepared at the start. */
#include "node/daemon/crash.h"

#include <execinfo.h>
#include <fcntl.h>
#include <link.h>
#include <poll.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/jsonw.h"
#include "base/log.h"
#include "base/threads/thread.h"
#include "base/version/version.h"

#define CRASH_FRAMES_MAX  36 /* So many fit into a line. */
#define CRASH_FRAME_BYTES 96
#define CRASH_MODULES_MAX 64
#define CRASH_WRITE_MS    2000
#define CRASH_TIMEOUT_S   10 /* A handler that hangs must not keep a broken node alive. */

static const struct crash_signal {
    int number;
    const char *name;
} crash_signals[] = {{SIGSEGV, "SIGSEGV"}, {SIGBUS, "SIGBUS"},   {SIGILL, "SIGILL"},
                     {SIGFPE, "SIGFPE"},   {SIGABRT, "SIGABRT"}, {SIGTRAP, "SIGTRAP"}};

/* The program or a shared library. */
struct crash_module {
    char name[32];
    uintptr_t base, from, to;
};

static struct {
    char node[64];
    struct sigaction earlier[ARRAY_LEN(crash_signals)];
    struct crash_module modules[CRASH_MODULES_MAX]; /* The program comes first. */
    size_t n_modules;
    const ElfW(Sym) * symbols; /* The program's, unless it has been stripped. */
    size_t n_symbols;
    struct slice names;
    struct buf line;
    void *frames[CRASH_FRAMES_MAX];
    atomic_int first; /* The signal that is being reported. */
} crash;

static _Thread_local volatile sig_atomic_t crash_depth;

/* --- at the start --- */

static int crash_add_module(struct dl_phdr_info *info, size_t size, void *unused)
{
    struct crash_module *m = &crash.modules[crash.n_modules];
    const char *slash = strrchr(info->dlpi_name, '/');

    (void)size;
    (void)unused;
    (void)snprintf(m->name, sizeof m->name, "%s",
                   crash.n_modules == 0 ? "quorated" : info->dlpi_name);
    if (crash.n_modules > 0 && slash != NULL) {
        (void)snprintf(m->name, sizeof m->name, "%s", slash + 1);
    }
    m->base = info->dlpi_addr;
    for (const ElfW(Phdr) *p = info->dlpi_phdr; p < info->dlpi_phdr + info->dlpi_phnum; p++) {
        if (p->p_type == PT_LOAD && (p->p_flags & PF_X) != 0) {
            m->from = m->to == 0 ? m->base + p->p_vaddr : m->from;
            m->to = m->base + p->p_vaddr + p->p_memsz;
        }
    }
    return ++crash.n_modules == CRASH_MODULES_MAX;
}

/* Maps a section of the file @fd. It takes no memory until a crash reads it. */
static const void *crash_map(int fd, const ElfW(Shdr) * section)
{
    const size_t skipped = section->sh_offset % (size_t)sysconf(_SC_PAGESIZE);
    const char *p = mmap(NULL, skipped + section->sh_size, PROT_READ, MAP_PRIVATE, fd,
                         (off_t)(section->sh_offset - skipped));

    return p != MAP_FAILED ? p + skipped : NULL;
}

static bool crash_read_section(int fd, const ElfW(Ehdr) * file, size_t i, ElfW(Shdr) * ret)
{
    return i < file->e_shnum &&
           pread(fd, ret, sizeof *ret, (off_t)(file->e_shoff + i * sizeof *ret)) == sizeof *ret;
}

static void crash_load_symbols(void)
{
    const int fd = open("/proc/self/exe", O_RDONLY | O_CLOEXEC);
    ElfW(Shdr) table, names;
    ElfW(Ehdr) file;

    if (fd < 0) {
        return;
    }
    if (pread(fd, &file, sizeof file, 0) != sizeof file) {
        file.e_shnum = 0;
    }
    for (size_t i = 0; crash_read_section(fd, &file, i, &table); i++) {
        if (table.sh_type == SHT_SYMTAB && crash_read_section(fd, &file, table.sh_link, &names)) {
            crash.symbols = crash_map(fd, &table);
            crash.names = (struct slice){crash_map(fd, &names), names.sh_size};
            crash.n_symbols = crash.symbols != NULL && crash.names.p != NULL
                                  ? table.sh_size / sizeof *crash.symbols
                                  : 0;
        }
    }
    (void)close(fd);
}

/* --- in the handler --- */

/* A return address follows its call, which may be the last instruction of a function. */
static const char *crash_function(uintptr_t offset)
{
    const char *name = "";

    for (size_t i = 0; i < crash.n_symbols; i++) {
        const ElfW(Sym) *s = &crash.symbols[i];
        if (ELF64_ST_TYPE(s->st_info) != STT_FUNC || s->st_name >= crash.names.n) {
            continue;
        }
        if (offset - 1 - s->st_value < s->st_size) {
            return crash.names.p + s->st_name;
        }
        name = offset == s->st_value ? crash.names.p + s->st_name : name;
    }
    return name;
}

/* An address outside the code is left out, because a damaged stack may have any data there. */
static void crash_add_frame(struct jsonw *w, uintptr_t address)
{
    char text[CRASH_FRAME_BYTES] = "?";

    for (size_t i = 0; i < crash.n_modules; i++) {
        const struct crash_module *m = &crash.modules[i];
        if (address >= m->from && address <= m->to) {
            const char *function = i == 0 ? crash_function(address - m->base) : "";
            (void)snprintf(text, sizeof text, "%s+0x%zx%s%.40s", m->name,
                           (size_t)(address - m->base), function[0] != 0 ? " " : "", function);
        }
    }
    jsonw_str(w, text);
}

static void crash_write(int number)
{
    char time[CIVIL_TEXT_BYTES], thread[17] = "";
    struct jsonw w;

    civil_text(clock_wall_ms(clock_system()), time);
    (void)prctl(PR_GET_NAME, thread);
    jsonw_init_obj(&w, &crash.line);
    jsonw_kstr(&w, "ts", time);
    jsonw_kstr(&w, "level", "error");
    jsonw_kstr(&w, "node", crash.node);
    jsonw_kstr(&w, "msg", "crashed");
    for (size_t i = 0; i < ARRAY_LEN(crash_signals); i++) {
        if (crash_signals[i].number == number) {
            jsonw_kstr(&w, "signal", crash_signals[i].name);
        }
    }
    jsonw_kstr(&w, "version", QUORATE_VERSION);
    jsonw_kstr(&w, "thread", thread);
    jsonw_key(&w, "stack");
    jsonw_arr(&w);
    for (size_t i = 0; i < CRASH_FRAMES_MAX && crash.frames[i] != NULL; i++) {
        crash_add_frame(&w, (uintptr_t)crash.frames[i]);
    }
    jsonw_arr_end(&w);
    jsonw_obj_end(&w);
    buf_add_str(&crash.line, "\n");
    if (poll(&(struct pollfd){STDERR_FILENO, POLLOUT, 0}, 1, CRASH_WRITE_MS) > 0) {
        const ssize_t unused = write(STDERR_FILENO, crash.line.p, crash.line.n);
        (void)unused;
    }
}

static void crash_on_signal(int number, siginfo_t *info, void *context)
{
    const int depth = crash_depth++;
    int none = 0;

    (void)context;
    if (depth == 0 && !atomic_compare_exchange_strong(&crash.first, &none, number)) {
        (void)poll(NULL, 0, 1000 * CRASH_TIMEOUT_S); /* Another thread reports, and ends it. */
    } else if (depth < 2) {
        if (depth == 0) { /* If a damaged stack faults again, the frames so far are written. */
            (void)alarm(CRASH_TIMEOUT_S);
            (void)backtrace(crash.frames, CRASH_FRAMES_MAX);
        }
        crash_write(atomic_load(&crash.first));
        (void)alarm(0);
    }
    for (size_t i = 0; i < ARRAY_LEN(crash_signals); i++) {
        (void)sigaction(crash_signals[i].number, &crash.earlier[i], NULL);
    }
    /* A fault happens again after the return, so that a sanitizer sees it where it arose. */
    if (info->si_code <= 0 || number == SIGTRAP) {
        (void)raise(number);
    }
}

void crash_install(const char *node)
{
    const struct sigaction action = {.sa_sigaction = crash_on_signal,
                                     .sa_flags = SA_SIGINFO | SA_ONSTACK | SA_NODEFER};
    static char stack[THREAD_SIGNAL_STACK_BYTES];
    void *frame;

    (void)snprintf(crash.node, sizeof crash.node, "%s", node);
    buf_init(&crash.line, LOG_LINE_BYTES_MAX);
    (void)buf_reserve(&crash.line, LOG_LINE_BYTES_MAX);
    (void)backtrace(&frame, 1); /* The first call loads the unwinder. */
    (void)dl_iterate_phdr(crash_add_module, NULL);
    crash_load_symbols();
    (void)thread_set_signal_stack(stack);
    for (size_t i = 0; i < ARRAY_LEN(crash_signals); i++) {
        (void)sigaction(crash_signals[i].number, &action, &crash.earlier[i]);
    }
}

/* quorate-sim: seeds in, violations out. Each seed runs in a process of its own, so that one that
 * aborts is a finding like any other. */
#include <getopt.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/plant.h"
#include "base/slice.h"
#include "tests/sim/clocks.h"
#include "tests/sim/fleet/fleet.h"
#include "tests/sim/lending.h"
#include "tests/sim/links.h"
#include "tests/sim/partitions.h"
#include "tests/sim/run.h"
#include "tests/sim/shares.h"
#include "tests/sim/sim.h"

#define MAIN_JOBS_MAX 16
#define MAIN_SECONDS  60 /* Of CPU for one seed. */

struct main_result {
    uint64_t trace, end_us, n_events;
    uint64_t counts[SIM_FAULT_N_];
    uint64_t n_requests, n_refused, n_bills, n_writes, n_reads, n_applied, n_lives;
    char failure[SIM_TEXT * 2];
};

struct main_job {
    pid_t pid;
    int fd;
    uint64_t seed;
};

static struct {
    uint64_t from, to, minutes, at_least, each, fleet, churn;
    unsigned jobs;
    const char *plant;
    bool verbose, quiet, clocks, shares, lending, links, partitions, traces;
    uint64_t n_passed, n_failed, first_failed;
    struct main_result sum;
} opt = {.from = 1, .to = 1, .jobs = 2};

/* --- one seed --- */

static void main_child(uint64_t seed, int fd)
{
    const struct rlimit cpu = {MAIN_SECONDS, MAIN_SECONDS};
    struct main_result r;
    ssize_t n;

    if (opt.fleet > 0) {
        fleet_run(seed, (unsigned)opt.fleet, (unsigned)opt.churn, opt.verbose);
    } else if (opt.partitions || opt.links) {
        (void)setrlimit(RLIMIT_CPU, &cpu);
        (opt.links ? sim_links_run : partitions_run)(seed, opt.verbose);
    } else if (opt.shares || opt.lending) {
        (void)setrlimit(RLIMIT_CPU, &cpu);
        (opt.shares ? shares_run : lending_run)(seed, opt.verbose);
    } else {
        (void)setrlimit(RLIMIT_CPU, &cpu);
        (opt.clocks ? clocks_run : run_seed)(seed, opt.verbose);
    }
    memset(&r, 0, sizeof r);
    r.trace = sim.trace;
    r.end_us = sim.now_us;
    r.n_events = sim.n_events;
    memcpy(r.counts, sim.counts, sizeof r.counts);
    r.n_requests = sim.n_requests;
    r.n_refused = sim.n_refused;
    r.n_bills = sim.n_bills;
    r.n_writes = sim.n_writes;
    r.n_reads = sim.n_reads;
    r.n_applied = sim.n_applied;
    r.n_lives = sim.n_lives;
    memcpy(r.failure, sim.failure, sizeof r.failure);
    n = write(fd, &r, sizeof r);
    _exit(n == (ssize_t)sizeof r ? 0 : 3);
}

static bool main_start(struct main_job *j, uint64_t seed)
{
    int fds[2];

    if (pipe(fds) != 0) {
        perror("pipe");
        return false;
    }
    (void)fflush(NULL);
    j->seed = seed;
    j->fd = fds[0];
    j->pid = fork();
    if (j->pid == 0) {
        (void)close(fds[0]);
        main_child(seed, fds[1]);
    }
    (void)close(fds[1]);
    return j->pid > 0;
}

static void main_sum(const struct main_result *r)
{
    struct main_result *s = &opt.sum;

    for (size_t i = 0; i < SIM_FAULT_N_; i++) {
        s->counts[i] += r->counts[i];
    }
    s->end_us += r->end_us;
    s->n_events += r->n_events;
    s->n_requests += r->n_requests;
    s->n_refused += r->n_refused;
    s->n_bills += r->n_bills;
    s->n_writes += r->n_writes;
    s->n_reads += r->n_reads;
    s->n_applied += r->n_applied;
    s->n_lives += r->n_lives;
}

static void main_ended(struct main_job *j, int status)
{
    struct main_result r;
    bool told;

    memset(&r, 0, sizeof r);
    told = read(j->fd, &r, sizeof r) == (ssize_t)sizeof r;
    (void)close(j->fd);
    j->pid = 0;
    if (!told) {
        (void)snprintf(r.failure, sizeof r.failure, "the process ended by signal %d, code %d",
                       WIFSIGNALED(status) ? WTERMSIG(status) : 0, WEXITSTATUS(status));
    }
    main_sum(&r);
    if (opt.traces) {
        (void)printf("seed %llu trace %016llx\n", (unsigned long long)j->seed,
                     (unsigned long long)r.trace);
    }
    if (r.failure[0] == 0) {
        opt.n_passed++;
        return;
    }
    opt.n_failed++;
    if (opt.first_failed == 0 || j->seed < opt.first_failed) {
        opt.first_failed = j->seed;
    }
    (void)printf("seed %llu FAILED at %.6f s: %s\n    replay: script/sim --seed %llu "
                 "--log%s%s%s%s%s%s%s%s\n",
                 (unsigned long long)j->seed, (double)r.end_us / 1e6, r.failure,
                 (unsigned long long)j->seed, run_all_have_children ? " --children" : "",
                 run_has_admin   ? " --admin"
                 : run_has_plans ? " --plans"
                                 : "",
                 opt.clocks ? " --clocks" : "", opt.shares ? " --shares" : "",
                 opt.lending ? " --lending" : "",
                 opt.links        ? " --links"
                 : opt.partitions ? " --partitions"
                                  : "",
                 opt.plant != NULL ? " --plant " : "", opt.plant != NULL ? opt.plant : "");
    (void)fflush(stdout);
}

/* --- many --- */

static bool main_goes_on(uint64_t seed, uint64_t started_ms)
{
    uint64_t now_ms = clock_mono_ms(clock_system());

    if (opt.plant != NULL && opt.n_failed > 0) {
        return false; /* Found. */
    }
    if (opt.minutes > 0) {
        return now_ms - started_ms < opt.minutes * 60000 || seed < opt.from + opt.at_least;
    }
    return seed <= opt.to;
}

static void main_seeds(void)
{
    struct main_job jobs[MAIN_JOBS_MAX] = {{0}};
    uint64_t seed = opt.from, started_ms = clock_mono_ms(clock_system());
    unsigned n = 0;

    for (;;) {
        int status;
        pid_t pid;
        for (unsigned i = 0; i < opt.jobs && main_goes_on(seed, started_ms); i++) {
            if (jobs[i].pid == 0 && main_start(&jobs[i], seed)) {
                seed++;
                n++;
            }
        }
        if (n == 0) {
            return;
        }
        pid = wait(&status);
        for (unsigned i = 0; i < opt.jobs; i++) {
            if (jobs[i].pid == pid) {
                main_ended(&jobs[i], status);
                n--;
            }
        }
    }
}

static void main_table(uint64_t ms)
{
    static const char *const texts[] = {
#define X(name, text) text,
        SIM_FAULTS(X)
#undef X
    };
    const struct main_result *s = &opt.sum;

    (void)printf("\n%10s  fault injected\n", "times");
    for (size_t i = 0; i < SIM_FAULT_N_; i++) {
        (void)printf("%10llu  %s\n", (unsigned long long)s->counts[i], texts[i]);
        if (s->counts[i] < opt.each) {
            (void)printf("            FAILED: fewer than %llu\n", (unsigned long long)opt.each);
            opt.n_failed++;
        }
    }
    (void)printf("\n%llu seeds, %.2f virtual hours in %.1f s; %llu events, %llu node lives, "
                 "%llu entries\n%llu requests, %llu refused, %llu billed; %llu acknowledged "
                 "writes, %llu linearizable reads\n",
                 (unsigned long long)(opt.n_passed + opt.n_failed), (double)s->end_us / 3.6e9,
                 (double)ms / 1e3, (unsigned long long)s->n_events, (unsigned long long)s->n_lives,
                 (unsigned long long)s->n_applied, (unsigned long long)s->n_requests,
                 (unsigned long long)s->n_refused, (unsigned long long)s->n_bills,
                 (unsigned long long)s->n_writes, (unsigned long long)s->n_reads);
}

static int main_usage(FILE *out, int code)
{
    (void)fprintf(out,
                  "usage: quorate-sim [--seed N | --seeds A..B | --minutes M] [options]\n"
                  "  --seed N       one seed\n"
                  "  --seeds A..B   all of them\n"
                  "  --minutes M    from seed 1 (or A) on, as many as fit\n"
                  "  --at-least N   with --minutes: this many in any case\n"
                  "  --each N       fails when a kind of fault was injected fewer times\n"
                  "  --children     short runs whose load is that of child keys\n"
                  "  --admin        runs with refunds, charges, resolutions and changed windows\n"
                  "  --plans        runs with grants, transfers, rollover and a pool\n"
                  "  --clocks       runs whose faults are wrong wall clocks\n"
                  "  --shares       runs in which batch work floods a provider with shares\n"
                  "  --partitions   runs with long cuts, flapping links and overdrafts\n"
                  "  --links        runs with arbitrary graphs of working links\n"
                  "  --lending      runs that measure how much of a limit can be used\n"
                  "  --fleet N      instead of faults, measure a run with N gateways\n"
                  "  --churn N      with --fleet: replace so many gateways meanwhile\n"
                  "  --jobs J       processes at a time (2)\n"
                  "  --log          tell what happens, on stderr\n"
                  "  --traces       print the trace hash of each seed\n"
                  "  --plant NAME   with this fault planted; ends when it is found\n"
                  "  --quiet        no table\n");
    return code;
}

static bool main_number(const char *text, uint64_t *ret)
{
    return scan_u64(slice_str(text), 1000000000000u, ret) == 0;
}

static bool main_range(const char *text)
{
    char first[32];
    const char *dots = strstr(text, "..");

    if (dots == NULL || (size_t)(dots - text) >= sizeof first) {
        return false;
    }
    memcpy(first, text, (size_t)(dots - text));
    first[dots - text] = 0;
    return main_number(first, &opt.from) && main_number(dots + 2, &opt.to) && opt.from <= opt.to;
}

static bool main_option(int o)
{
    uint64_t v = 0;

    switch (o) {
    case 's':
        if (!main_number(optarg, &v)) {
            return false;
        }
        opt.from = opt.to = v;
        opt.traces = true;
        return true;
    case 'r':
        return main_range(optarg);
    case 'm':
        return main_number(optarg, &opt.minutes);
    case 'a':
        return main_number(optarg, &opt.at_least);
    case 'e':
        return main_number(optarg, &opt.each);
    case 'f':
        opt.quiet = true;
        return main_number(optarg, &opt.fleet) && opt.fleet <= FLEET_GATEWAYS_MAX;
    case 'c':
        return main_number(optarg, &opt.churn) && opt.churn <= 1000000;
    case 'j':
        if (!main_number(optarg, &v) || v == 0 || v > MAIN_JOBS_MAX) {
            return false;
        }
        opt.jobs = (unsigned)v;
        return true;
    case 'p':
        opt.plant = optarg;
        plant_set(optarg);
        return true;
    case 'k':
        run_all_have_children = true;
        return true;
    case 'd':
        run_has_admin = true;
        return true;
    case 'P':
        run_has_plans = true;
        return true;
    case 'w':
        opt.clocks = true;
        return true;
    case 'g':
        opt.shares = true;
        return true;
    case 'n':
        opt.lending = true;
        return true;
    case 'x':
        opt.partitions = true;
        return true;
    case 'i':
        opt.links = true;
        return true;
    case 'l':
        opt.verbose = true;
        return true;
    case 't':
        opt.traces = true;
        return true;
    case 'q':
        opt.quiet = true;
        return true;
    default:
        return false;
    }
}

int main(int argc, char **argv)
{
    static const struct option options[] = {
        {"seed", required_argument, NULL, 's'},     {"seeds", required_argument, NULL, 'r'},
        {"minutes", required_argument, NULL, 'm'},  {"jobs", required_argument, NULL, 'j'},
        {"plant", required_argument, NULL, 'p'},    {"log", no_argument, NULL, 'l'},
        {"at-least", required_argument, NULL, 'a'}, {"each", required_argument, NULL, 'e'},
        {"traces", no_argument, NULL, 't'},         {"quiet", no_argument, NULL, 'q'},
        {"fleet", required_argument, NULL, 'f'},    {"churn", required_argument, NULL, 'c'},
        {"children", no_argument, NULL, 'k'},       {"admin", no_argument, NULL, 'd'},
        {"plans", no_argument, NULL, 'P'},          {"clocks", no_argument, NULL, 'w'},
        {"shares", no_argument, NULL, 'g'},         {"lending", no_argument, NULL, 'n'},
        {"links", no_argument, NULL, 'i'},          {"partitions", no_argument, NULL, 'x'},
        {"help", no_argument, NULL, 'h'},           {NULL, 0, NULL, 0}};
    uint64_t started_ms = clock_mono_ms(clock_system());
    int o;

    while ((o = getopt_long(argc, argv, "h", options, NULL)) != -1) {
        if (o == 'h') {
            return main_usage(stdout, 0);
        }
        if (!main_option(o)) {
            return main_usage(stderr, 2);
        }
    }
    if (optind < argc) {
        return main_usage(stderr, 2);
    }
    main_seeds();
    if (!opt.quiet) {
        main_table(clock_mono_ms(clock_system()) - started_ms);
    }
    (void)printf("%llu passed, %llu failed\n", (unsigned long long)opt.n_passed,
                 (unsigned long long)opt.n_failed);
    return opt.n_failed > 0 ? 1 : 0;
}

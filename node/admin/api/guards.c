/* Compiles the patterns of guardrails before they are stored, and rejects invalid ones. Compiling
 * may take seconds, so a separate thread owns the call until it passes to the Raft loop. */
#include <pthread.h>
#include <signal.h>

#include "node/admin/api/api_i.h"
#include "node/policy/guardrails/rules.h"

static void guards_refuse(struct call *c)
{
    call_error(c, 400, "invalid_request", "%s", c->trouble);
}

static bool guards_compile(struct call *c, const struct cmd_resource_op *op)
{
    struct errmsg err = {{0}};
    struct arena arena;
    struct spec spec;
    bool good = true;

    arena_init(&arena, NULL);
    if (!op->is_delete && op->kind == KIND_GUARDRAIL &&
        spec_parse(op->kind, op->name, resources_mend(c, op->kind, op->spec), &arena, &spec,
                   &err) == 0 && /* The Raft loop reports parse errors. */
        guard_rules_validate(&spec.guardrail, &err) != 0) {
        c->trouble = arena_printf(&c->arena, "guardrail %.*s: %s", SLICE_FMT(op->name), err.text);
        good = false;
    }
    arena_deinit(&arena);
    return good;
}

static void *guards_thread(void *arg)
{
    struct call *c = arg;
    bool good = true;

    for (size_t i = 0; i < c->n_ops && good; i++) {
        good = guards_compile(c, &c->ops[i]);
    }
    call_to_raft(c, good ? c->then : guards_refuse, false);
    return NULL;
}

void guards_validate(struct call *c, void (*then)(struct call *c))
{
    bool some = false, prompts = false;
    sigset_t all, old;
    pthread_t thread;

    for (size_t i = 0; i < c->n_ops; i++) {
        some = some || c->ops[i].kind == KIND_GUARDRAIL;
        prompts = prompts || c->ops[i].kind == KIND_PROMPT;
    }
    if (!some || c->within.n > 0) {     /* A team admin is rejected before anything is compiled. */
        call_to_raft(c, then, prompts); /* Prompt version numbers need the latest state. */
        return;
    }
    c->then = then;
    (void)sigfillset(&all);
    (void)pthread_sigmask(SIG_SETMASK, &all, &old);
    if (pthread_create(&thread, NULL, guards_thread, c) == 0) {
        (void)pthread_detach(thread);
    } else {
        c->trouble = "this node could not start a thread to test guardrails; try another node";
        call_to_raft(c, guards_refuse, false);
    }
    (void)pthread_sigmask(SIG_SETMASK, &old, NULL);
}

/* The leader's last contact with each node, and the fences that follow from silence. */
#include "base/mem.h"
#include "raft/policy/policy_i.h"

/* Returns the silence that earlier leaders have seen. The node gets time to find this one. */
static uint64_t policy_inherited_silence(const struct policy *p, struct slice name)
{
    const struct member *m = fsm_member(p->f, name);

    if (m == NULL || m->heard_ms == 0 || m->heard_ms > p->inherited_ms) {
        return 0;
    }
    return (uint64_t)MIN(p->inherited_ms - m->heard_ms, POLICY_FENCE_MS - POLICY_ALIVE_MS);
}

struct policy_node *policy_node(struct policy *p, struct slice name, uint64_t now_ms)
{
    struct policy_node *n = strmap_get(&p->nodes, name);

    if (n == NULL) {
        n = mem_zalloc(sizeof *n);
        n->name = slice_of(mem_strndup(name.p, name.n), name.n);
        n->heard_ms = now_ms - policy_inherited_silence(p, name); /* It may wrap. */
        strmap_init(&n->tickets);
        (void)strmap_put(&p->nodes, name, n);
    }
    return n;
}

struct policy_node *policy_node_heard(struct policy *p, struct slice name, uint64_t now_ms)
{
    struct policy_node *n = policy_node(p, name, now_ms);

    n->heard_ms = now_ms;
    n->fence = false;
    return n;
}

void policy_forget_silences(struct policy *p, uint64_t now_ms)
{
    struct strmap_entry *e;

    for (size_t i = 0; (e = strmap_next(&p->nodes, &i)) != NULL;) {
        (void)policy_node_heard(p, slice_of(e->key, e->key_n), now_ms);
    }
}

void policy_node_free(struct policy *p, struct policy_node *n)
{
    (void)strmap_remove(&p->nodes, n->name);
    strmap_deinit(&n->tickets);
    mem_free((char *)(uintptr_t)n->name.p);
    mem_free(n);
}

void policy_batch_fences(struct policy *p, struct policy_batch *b, struct arena *arena)
{
    struct strmap_entry *e;

    if (!p->fences) {
        return;
    }
    b->fence = arena_alloc(arena, (MEMBERS_MAX + 1) * sizeof *b->fence);
    for (size_t i = 0; (e = strmap_next(&p->nodes, &i)) != NULL;) {
        struct policy_node *n = e->value;
        const struct member *m = n->fence ? fsm_member(p->f, n->name) : NULL;
        if (m != NULL && b->n_fence == MEMBERS_MAX) {
            return; /* The others go with the next batch. */
        }
        if (m != NULL) {
            b->fence[b->n_fence++] = (struct cmd_fence){m->name, m->inc};
        }
        n->fence = false;
    }
    p->fences = false;
}

bool policy_nodes_look(struct policy *p, uint64_t now_ms)
{
    const struct member *m = NULL;
    struct strmap_entry *e;

    for (size_t i = 0; (e = strmap_next(&p->nodes, &i)) != NULL;) {
        struct policy_node *n = e->value;
        if (n->tickets.n_live == 0 && fsm_member(p->f, n->name) == NULL) {
            policy_node_free(p, n);
        }
    }
    while ((m = fsm_node_next(p->f, m)) != NULL) {
        struct policy_node *n = policy_node(p, m->name, now_ms);
        if (m->inc > 0 && !m->fenced && now_ms - n->heard_ms > POLICY_FENCE_MS) {
            n->fence = p->fences = true;
            n->heard_ms += POLICY_FENCE_MS / 6; /* Proposed again later, if need be. */
        }
    }
    return p->fences;
}

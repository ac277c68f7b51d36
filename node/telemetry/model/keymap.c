#include "node/telemetry/model/keymap.h"

#include "base/check.h"
#include "base/mem.h"

static struct keymap_slot *keymap_find(const struct keymap *m, uint64_t key)
{
    size_t i = (size_t)(key >> 8) & m->mask;

    while (m->slots[i].value != 0 && m->slots[i].key != key) {
        i = (i + 1) & m->mask;
    }
    return &m->slots[i];
}

static void keymap_grow(struct keymap *m)
{
    const struct keymap old = *m;

    m->mask = old.slots != NULL ? 2 * old.mask + 1 : 7;
    m->slots = mem_zalloc((m->mask + 1) * sizeof *m->slots);
    for (size_t i = 0; old.slots != NULL && i <= old.mask; i++) {
        if (old.slots[i].value != 0) {
            *keymap_find(m, old.slots[i].key) = old.slots[i];
        }
    }
    mem_free(old.slots);
}

void keymap_put(struct keymap *m, uint64_t key, uint64_t value)
{
    struct keymap_slot *slot;

    ASSERT(value != 0);
    if (m->slots == NULL || 4 * m->n > 3 * m->mask) {
        keymap_grow(m);
    }
    slot = keymap_find(m, key);
    m->n += slot->value == 0;
    *slot = (struct keymap_slot){key, value};
}

uint64_t keymap_get(const struct keymap *m, uint64_t key)
{
    return m->slots != NULL ? keymap_find(m, key)->value : 0;
}

void keymap_clear(struct keymap *m)
{
    mem_free(m->slots);
    *m = (struct keymap){.n = 0};
}

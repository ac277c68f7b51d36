#include "node/llm/dialect/items.h"

#include <pthread.h>

#include "base/check.h"
#include "node/llm/dialect/scan.h"

#define ITEMS_SLOTS 512

static struct items_slot {
    struct slice type;
    enum items_kind kind;
} items_slots[ITEMS_SLOTS];
static pthread_once_t items_once = PTHREAD_ONCE_INIT;

/* Returns the slot of @type, or a free one. Clients cannot add any, so a weak hash will do. */
static struct items_slot *items_find(struct slice type)
{
    size_t i = type.n * 61 + (uint8_t)type.p[0] * 151u + (uint8_t)type.p[type.n / 2] * 29u;

    while (items_slots[i % ITEMS_SLOTS].type.n > 0 &&
           !slice_eq(items_slots[i % ITEMS_SLOTS].type, type)) {
        i++;
    }
    return &items_slots[i % ITEMS_SLOTS];
}

static void items_init(void)
{
    static const struct items_slot rows[] = {
#define X(kind, types) {SLICE_INIT(types), ITEMS_##kind},
#include "node/llm/dialect/items.def"
#undef X
    };
    size_t n = 0;

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        for (struct slice types = rows[i].type; types.n > 0; n++) {
            const struct slice type = scan_word(&types);
            ASSERT(n < ITEMS_SLOTS / 2 && items_find(type)->kind == ITEMS_UNKNOWN);
            *items_find(type) = (struct items_slot){type, rows[i].kind};
        }
    }
}

enum items_kind items_kind_of(struct slice type)
{
    (void)pthread_once(&items_once, items_init);
    return type.n > 0 ? items_find(type)->kind : ITEMS_UNKNOWN;
}

/* An entry is a tool, or has its `definition`. One with a `reference` defines nothing. */
static void items_each_entry(yyjson_val *list, items_tool_cb cb, void *arg)
{
    yyjson_val *entry, *key, *v;
    size_t i, n, j, m;

    yyjson_arr_foreach(list, i, n, entry)
    {
        bool is_tool = true;
        yyjson_obj_foreach(entry, j, m, key, v)
        {
            if (yyjson_equals_str(key, "definition")) {
                cb(arg, v);
            }
            is_tool = is_tool && !yyjson_equals_str(key, "definition") &&
                      !yyjson_equals_str(key, "reference");
        }
        if (is_tool || yyjson_obj_get(entry, "type") != NULL) {
            cb(arg, entry);
        }
    }
}

void items_each_tool(yyjson_val *holder, items_tool_cb cb, void *arg)
{
    yyjson_val *name, *tools, *key, *list;
    size_t i, n, j, m;

    yyjson_obj_foreach(holder, i, n, name, tools)
    {
        if (!yyjson_equals_str(name, "tools")) {
            continue;
        }
        items_each_entry(tools, cb, arg);
        yyjson_obj_foreach(tools, j, m, key, list)
        {
            items_each_entry(yyjson_equals_str(key, "remove") ? NULL : list, cb, arg);
        }
    }
}

struct slice items_unknown_in(const struct chat_scan *s)
{
    return s->items_declare ? slice_str(s->unknown_items) : SLICE("");
}

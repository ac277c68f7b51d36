/* Tool search. Agents with many tools declare most of them as deferred, and the model sees one only
 * after a search has found it. Other providers have no such feature, so they are sent the tools
 * that the model would see. */
#include "base/strmap.h"
#include "node/llm/translate/core/format.h"
#include "node/llm/translate/core/origin.h"

void conv_find_tool(struct conv *c, struct slice name)
{
    struct conv_tool *t = arena_zalloc(c->arena, sizeof *t);

    t->name = name;
    t->next = c->found;
    c->found = t;
}

void conv_change_tool(struct conv *c, struct slice name, bool removed)
{
    struct conv_tool *t = arena_zalloc(c->arena, sizeof *t);

    *t = (struct conv_tool){.next = c->tool_changes, .name = name, .removed = removed};
    c->tool_changes = t;
    if (!removed) {
        conv_find_tool(c, name);
    }
}

/* The latest change decides, even for a tool that the model has called or a search has found. */
static void deferred_withdraw(struct conv *c)
{
    struct conv_tool **at = &c->tools;
    const struct conv_tool *change;
    struct strmap latest;

    strmap_init(&latest);
    for (struct conv_tool *t = c->tool_changes; t != NULL; t = t->next) {
        if (strmap_get(&latest, t->name) == NULL) {
            (void)strmap_put(&latest, t->name, t);
        }
    }
    while (*at != NULL) {
        change = strmap_get(&latest, (*at)->name);
        if (change != NULL && change->removed) {
            conv_withhold_tool(c, at);
        } else {
            (*at)->deferred = (*at)->deferred && change == NULL;
            at = &(*at)->next;
        }
    }
    c->last_tool = at;
    change = strmap_get(&latest, SLICE("web_search"));
    if (change != NULL && change->removed) {
        c->search = (struct conv_search){0};
    }
    strmap_deinit(&latest);
}

/* A tool that is chosen, or that the model has called, must be declared too. */
static void deferred_add_used(struct conv *c, struct strmap *used)
{
    if (c->choice_name.n > 0) {
        (void)strmap_put(used, c->choice_name, c);
    }
    for (const struct conv_turn *t = c->turns; t != NULL; t = t->next) {
        for (const struct conv_part *p = t->parts; p != NULL; p = p->next) {
            if (p->kind == CONV_CALL) {
                (void)strmap_put(used, p->tool, c);
            }
        }
    }
}

static void deferred_filter(struct conv *c, bool shows_all)
{
    struct conv_tool **at = &c->tools;
    struct strmap newest, used;

    strmap_init(&newest);
    strmap_init(&used);
    deferred_add_used(c, &used);
    for (struct conv_tool *t = c->found; t != NULL; t = t->next) {
        (void)strmap_put(&newest, t->name, t);
    }
    for (struct conv_tool *t = c->tools; t != NULL; t = t->next) {
        if (strmap_get(&newest, t->name) != NULL) {
            (void)strmap_put(&newest, t->name, t);
        }
    }
    while (*at != NULL) {
        struct conv_tool *t = *at, *found = strmap_get(&newest, t->name);
        bool is_used = strmap_get(&used, t->name) != NULL ||
                       (t->local_name.n > 0 && slice_eq(t->local_name, c->choice_name));
        if (found != NULL ? found == t : !t->deferred || shows_all || is_used) {
            at = &t->next;
        } else {
            conv_withhold_tool(c, at);
        }
    }
    c->last_tool = at;
    strmap_deinit(&newest);
    strmap_deinit(&used);
}

void conv_load_tools(struct conv *c)
{
    bool has_deferred = false, has_loaded = false, shows_all;

    if (c->tool_changes != NULL) {
        deferred_withdraw(c);
        has_loaded = true; /* The client decides which tools are within reach. */
    }
    if (c->origin != NULL && !origin_repairs(c, FIT_TOOL_TYPES)) {
        if (c->tool_changes != NULL) {
            deferred_filter(c, true);
        }
        return; /* The provider defers tools itself. */
    }
    for (const struct conv_tool *t = c->tools; t != NULL; t = t->next) {
        has_deferred = has_deferred || t->deferred;
        has_loaded = has_loaded || (!t->deferred && !t->carried);
    }
    /* Without a search that the model can call, a deferred tool would be out of its reach. */
    shows_all = has_deferred && (c->provider_searches_tools || !has_loaded);
    if (shows_all) {
        conv_ignore(c, "tools[].defer_loading");
    }
    if (has_deferred || c->found != NULL) {
        deferred_filter(c, shows_all);
    }
}

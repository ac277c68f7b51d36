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

void conv_change_tools(struct conv *c, struct conv_tool change)
{
    change.next = c->tool_changes;
    c->tool_changes = arena_dup(c->arena, &change, sizeof change);
    if (!change.removed && !change.deferred) {
        conv_find_tool(c, change.name);
    }
}

void conv_change_tool(struct conv *c, struct slice name, bool removed)
{
    conv_change_tools(c, (struct conv_tool){.name = name, .removed = removed});
}

/* The latest change of each tool, of each group, and of all tools. */
struct deferred_changes {
    struct strmap tools, groups;
    const struct conv_tool *all;
};

/* The changes are listed newest first, so a broader one hides those that follow it. */
static void deferred_collect(struct deferred_changes *latest, struct conv_tool *changes)
{
    *latest = (struct deferred_changes){.all = NULL};
    strmap_init(&latest->tools);
    strmap_init(&latest->groups);
    for (struct conv_tool *t = changes; t != NULL && latest->all == NULL; t = t->next) {
        if (t->group.n > 0 && strmap_get(&latest->groups, t->group) != NULL) {
            continue;
        }
        if (t->name.n == 0 && t->group.n == 0) {
            latest->all = t;
        } else if (t->name.n == 0) {
            (void)strmap_put(&latest->groups, t->group, t);
        } else if (strmap_get(&latest->tools, t->name) == NULL) {
            (void)strmap_put(&latest->tools, t->name, t);
        }
    }
}

static const struct conv_tool *deferred_change_of(const struct deferred_changes *latest,
                                                  struct slice name, struct slice group)
{
    const struct conv_tool *change = strmap_get(&latest->tools, name);

    change = change == NULL && group.n > 0 ? strmap_get(&latest->groups, group) : change;
    return change != NULL ? change : latest->all;
}

/* A reference to a tool that the request does not define can change nothing. */
static void deferred_report_undefined(struct conv *c)
{
    struct strmap defined;

    strmap_init(&defined);
    for (struct conv_tool *t = c->tools; t != NULL; t = t->next) {
        (void)strmap_put(&defined, t->name, t);
        (void)strmap_put(&defined, t->group.n > 0 ? t->group : t->name, t);
    }
    if (c->search.field != NULL) {
        (void)strmap_put(&defined, SLICE("web_search"), c);
    }
    for (struct conv_tool *t = c->tool_changes; t != NULL; t = t->next) {
        if (t->description.n > 0) { /* It defines one of OpenAI's hosted tools. */
            (void)strmap_put(&defined, t->name, t);
        }
    }
    for (const struct conv_tool *t = c->tool_changes; t != NULL; t = t->next) {
        if (t->deferred && strmap_get(&defined, t->name.n > 0 ? t->name : t->group) == NULL) {
            conv_ignore(c, "input[].tools.reference");
            break;
        }
    }
    strmap_deinit(&defined);
}

/* The latest change decides, even for a tool that the model has called or a search has found. */
static void deferred_withdraw(struct conv *c)
{
    struct conv_tool **at = &c->tools;
    struct deferred_changes latest;
    const struct conv_tool *change;

    deferred_collect(&latest, c->tool_changes);
    while (*at != NULL) {
        change = deferred_change_of(&latest, (*at)->name, (*at)->group);
        if (change != NULL && change->removed) {
            conv_withhold_tool(c, at);
        } else {
            (*at)->deferred = (*at)->deferred && (change == NULL || change->deferred);
            at = &(*at)->next;
        }
    }
    c->last_tool = at;
    /* A change that adds one of OpenAI's hosted tools has its field as the description. */
    for (const struct conv_tool *t = c->tool_changes; t != NULL; t = t->next) {
        if (t->description.n > 0 && !deferred_change_of(&latest, t->name, t->group)->removed) {
            (void)conv_refuse(c, arena_strdup(c->arena, t->description),
                              "only OpenAI runs tools of this type");
        }
    }
    change = deferred_change_of(&latest, SLICE("web_search"), SLICE(""));
    if (change != NULL && change->removed) {
        c->search = (struct conv_search){0};
    }
    strmap_deinit(&latest.tools);
    strmap_deinit(&latest.groups);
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
        deferred_report_undefined(c);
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

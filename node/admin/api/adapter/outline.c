#include "node/admin/api/adapter/outline.h"

#define OUTLINE_DEPTH_MAX 6

/* An open object or list. */
struct outline_level {
    const struct outline_part *part; /* The list, or the object's next part. */
    bool is_list;
    const struct adapter_object *of;
    struct adapter_object item; /* A list's present element. */
    struct arena arena;         /* What this level's last step has allocated. */
};

struct outline {
    struct listing listing;
    struct adapter_page page;
    struct outline_level levels[OUTLINE_DEPTH_MAX];
    size_t depth;
};

static void outline_open(struct outline *o, const struct outline_part *part, bool is_list,
                         const struct adapter_object *of)
{
    ASSERT(o->depth < OUTLINE_DEPTH_MAX);
    o->levels[o->depth] =
        (struct outline_level){.part = is_list ? part : part->parts, .is_list = is_list, .of = of};
    arena_init(&o->levels[o->depth++].arena, NULL);
    (is_list ? jsonw_arr : jsonw_obj)(&o->listing.w);
}

/* These two return false once they have closed the level. */
static bool outline_next_part(struct call *c, struct outline *o, struct outline_level *l)
{
    const struct outline_part *part = l->part++;

    if (part->name != NULL) {
        jsonw_key(&o->listing.w, part->name);
        outline_open(o, part, part->by != NULL, l->of);
    } else if (part->write != NULL) {
        part->write(c, &o->listing.w, l->of);
    } else {
        jsonw_obj_end(&o->listing.w);
        return false;
    }
    return true;
}

static bool outline_advance(struct call *c, struct outline_level *l)
{
    const struct outline_part *list = l->part;
    struct slice name = l->item.name.n > 0 ? l->item.name : SLICE("");

    if (list->by[0] != 0) {
        return adapter_next(c, list->kind, list->by, l->of->id, &l->item);
    }
    return fsm_referrer_next(listing_fsm(c), l->of->kind, l->of->name, list->kind, &name) &&
           adapter_get(c, list->kind, name, &l->item);
}

static bool outline_next_item(struct call *c, struct outline *o, struct outline_level *l)
{
    const struct outline_part *list = l->part;
    struct jsonw *w = &o->listing.w;

    if (list->page_size > 0 && o->page.size == 0) {
        o->page = (struct adapter_page){call_number(c, "page", 1),
                                        call_number(c, "page_size", list->page_size), 0};
    }
    if (!outline_advance(c, l)) {
        jsonw_arr_end(w);
        if (list->page_size > 0) {
            jsonw_ku64(w, "total", o->page.total);
            jsonw_ku64(w, "page", o->page.page);
            jsonw_ku64(w, "page_size", o->page.size);
            jsonw_ku64(w, "total_pages", (o->page.total + o->page.size - 1) / o->page.size);
        }
        return false;
    }
    if ((list->filter != NULL && !list->filter(c, &l->item)) ||
        (list->page_size > 0 && !adapter_page_take(&o->page))) {
        return true;
    }
    if (list->parts != NULL) {
        outline_open(o, list, false, &l->item);
    } else {
        list->write(c, w, &l->item);
    }
    return true;
}

/* Each step has an arena of its own, so that memory does not grow with the length of a list. */
static bool outline_step(struct call *c)
{
    struct outline *o = CONTAINER_OF(c->listing, struct outline, listing);
    struct outline_level *l = &o->levels[o->depth - 1];
    const struct arena lasting = c->arena;
    bool is_open;

    arena_init(&c->arena, NULL);
    is_open = l->is_list ? outline_next_item(c, o, l) : outline_next_part(c, o, l);
    arena_deinit(&l->arena);
    l->arena = c->arena;
    c->arena = lasting;
    if (!is_open) {
        arena_deinit(&o->levels[--o->depth].arena);
    }
    return o->depth > 0;
}

static void outline_end(struct call *c)
{
    struct outline *o = CONTAINER_OF(c->listing, struct outline, listing);

    while (o->depth > 0) {
        arena_deinit(&o->levels[--o->depth].arena);
    }
}

void outline_respond(struct call *c, const struct outline_part *root,
                     const struct adapter_object *o)
{
    struct outline *outline = arena_zalloc(&c->arena, sizeof *outline);

    jsonw_init(&outline->listing.w, &c->out);
    outline_open(outline, root, root->by != NULL, arena_dup(&c->arena, o, sizeof *o));
    listing_start(c, &outline->listing, outline_step, outline_end);
}

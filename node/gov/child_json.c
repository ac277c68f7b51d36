#include "node/gov/child_json.h"

#include "base/check.h"
#include "base/clock.h"
#include "raft/state/people/fsm_person.h"

static void write_text(struct jsonw *w, const char *key, struct slice text)
{
    jsonw_key(w, key);
    if (text.n > 0) {
        jsonw_slice(w, text);
    } else {
        jsonw_null(w);
    }
}

static void write_usd(struct jsonw *w, const char *key, i128 amount)
{
    char text[AMOUNT_TEXT_BYTES];

    jsonw_kstr(w, key, amount_text(amount, 12, text));
}

static void write_time(struct jsonw *w, const char *key, int64_t at_ms)
{
    char text[CIVIL_TEXT_BYTES];

    civil_text(at_ms, text);
    jsonw_kstr(w, key, text);
}

static void write_list(struct jsonw *w, const char *key, struct slice list, bool is_given)
{
    struct slice item;

    jsonw_key(w, key);
    if (!is_given) {
        jsonw_null(w);
        return;
    }
    jsonw_arr(w);
    while (child_list_next(&list, &item)) {
        jsonw_slice(w, item);
    }
    jsonw_arr_end(w);
}

static void write_ancestry(struct jsonw *w, struct child_tree t, const struct child *c)
{
    char id[CHILD_ID_BYTES];
    struct slice parent = SLICE("");
    struct child step;
    struct buf path;

    buf_init(&path, (size_t)CHILD_DEPTH_MAX * (CHILD_ID_BYTES + CHILD_NAME_BYTES_MAX + 2));
    for (size_t i = 0; i < c->n_path && child_tree_get(t, c->path[i], &step); i++) {
        if (i + 1 == c->n_path) {
            write_text(w, "parent", parent);
        }
        parent = child_id(&step, id);
        buf_printf(&path, "%s%s%s%.*s", i > 0 ? "/" : "", id, step.terms.name.n > 0 ? ":" : "",
                   SLICE_FMT(step.terms.name));
    }
    jsonw_kslice(w, "path", buf_slice(&path));
    buf_deinit(&path);
}

static void write_terms(struct jsonw *w, const struct child *c)
{
    jsonw_kbool(w, "set_aside", c->terms.set_aside);
    write_usd(w, "tool_allowance", c->terms.allowance);
    if (c->terms.allows_all) {
        write_usd(w, "allowance", c->terms.allowance);
    }
    jsonw_ku64(w, "depth", c->terms.depth);
    write_text(w, "user", c->person);
    write_list(w, "models", c->terms.models, c->terms.models.n > 0);
    write_list(w, "tools", c->terms.tools, c->terms.has_tools);
    jsonw_key(w, "can");
    jsonw_arr(w);
    for (unsigned i = 0; i < CHILD_RIGHTS; i++) {
        if ((c->terms.can >> i & 1) != 0) {
            jsonw_str(w, child_right_names[i]);
        }
    }
    jsonw_arr_end(w);
}

void child_json_members(struct jsonw *w, struct child_tree t, const struct child *c)
{
    static const char *const statuses[] = {"active", "revoked", "expired"};
    char id[CHILD_ID_BYTES];
    struct child_sums total;
    struct child_node n;
    const bool found = child_tree_node(t, child_no(c), &n);

    ASSERT(found);
    total = child_tree_total(&n);
    jsonw_kstr(w, "object", "child_key");
    jsonw_kslice(w, "id", child_id(c, id));
    write_text(w, "name", c->terms.name);
    jsonw_kslice(w, "root", c->root);
    write_text(w, "team", c->team);
    write_ancestry(w, t, c);
    jsonw_kstr(w, "status", statuses[c->status]);
    write_usd(w, "amount", n.own.amount);
    write_usd(w, "spent", total.spent);
    write_usd(w, "doubt", total.doubt);
    write_usd(w, "reserved", total.used - total.spent);
    write_usd(w, "remaining", child_tree_funds(t, n.no).left);
    jsonw_kbool(w, "settled", c->status != CHILD_ACTIVE && total.out == 0);
    write_terms(w, c);
    write_time(w, "created_at", c->created_ms);
    write_time(w, "expires_at", child_tree_expiry(t, c));
}

/* Finds the first child of @parent itself whose number is above @after. */
static bool next_sibling(struct child_tree t, const struct child *parent, uint64_t after,
                         struct child *ret)
{
    if (parent->n_path == CHILD_DEPTH_MAX) {
        return false;
    }
    *ret = *parent;
    ret->path[ret->n_path++] = after;
    if (ret->n_path < CHILD_DEPTH_MAX) {
        ret->path[ret->n_path++] = UINT64_MAX;
    }
    return child_next(t.records, parent, ret);
}

struct walk {
    struct jsonw *w;
    struct child_tree tree;
    const struct child_caller *caller; /* NULL shows all. */
    size_t left;
    const struct fsm *fsm; /* With a caller. */
};

static void write_children(struct walk *walk, const char *key, const struct child *parent,
                           uint64_t after)
{
    bool has_more = false;
    struct child c;

    jsonw_key(walk->w, key);
    jsonw_arr(walk->w);
    for (; !has_more && next_sibling(walk->tree, parent, after, &c); after = child_no(&c)) {
        if (walk->caller != NULL && !fsm_person_manages(walk->fsm, &c, walk->caller, false)) {
            continue;
        }
        has_more = walk->left == 0;
        if (!has_more) {
            walk->left--;
            jsonw_obj(walk->w);
            child_json_members(walk->w, walk->tree, &c);
            write_children(walk, "children", &c, 0);
            jsonw_obj_end(walk->w);
        }
    }
    jsonw_arr_end(walk->w);
    jsonw_kbool(walk->w, "has_more", has_more);
}

void child_json_tree(struct jsonw *w, struct child_tree t, const struct child *c)
{
    child_json_members(w, t, c);
    write_children(&(struct walk){w, t, NULL, CHILD_JSON_KEYS_MAX, NULL}, "children", c, 0);
}

void child_json_list(struct jsonw *w, const struct fsm *f, const struct child_caller *caller,
                     uint64_t after)
{
    const struct child_tree t = fsm_children(f);
    struct child parent = {.root = caller->root};

    if (caller->no != 0 && !child_tree_get(t, caller->no, &parent)) {
        parent = (struct child){.root = SLICE("")}; /* It has ended, and so have its children. */
    }
    write_children(&(struct walk){w, t, caller, CHILD_JSON_KEYS_MAX, f}, "data", &parent, after);
}

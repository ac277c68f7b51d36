#include "node/admin/api/people/people.h"

#include "base/clock.h"
#include "node/admin/api/listing.h"
#include "node/mcp/login/logout.h"
#include "raft/state/people/offboard.h"

/* --- logins at MCP servers --- */

struct people_watch { /* In the call's arena. */
    struct letter letter;
    struct api *api;
    struct table was, is; /* Clones. */
    struct view *view;
};

static void people_on_worker(struct letter *l)
{
    struct people_watch *w = CONTAINER_OF(l, struct people_watch, letter);

    if (!w->api->closing) {
        mcp_logout_deleted(w->api->cfg.mcp_host, w->view, &w->was, &w->is);
    }
    table_deinit(&w->was);
    table_deinit(&w->is);
    view_unref(w->view);
}

/* Parallel calls see each other's deletions, so they share one mark of what has been revoked. The
 * call's response takes the same way later, and so the call outlives the letter. */
static void people_catch_up(struct call *c)
{
    struct api *a = c->api;
    const struct table *is = fsm_mcp_logins(consensus_fsm(a->cfg.consensus));
    const struct view *view = gov_newest(a->cfg.gov);
    struct people_watch *w;

    if (is->hash == a->watched_logins.hash || view == NULL) {
        return;
    }
    w = arena_alloc(&c->arena, sizeof *w);
    *w = (struct people_watch){.letter.deliver = people_on_worker,
                               .api = a,
                               .was = a->watched_logins,
                               .is = table_clone(is),
                               .view = view_ref((struct view *)(uintptr_t)view)};
    a->watched_logins = table_clone(is);
    mailbox_send(a->mailbox, &w->letter);
}

void people_watch_logins(struct call *c)
{
    if (c->api->n_watchers++ == 0) {
        c->api->watched_logins = table_clone(fsm_mcp_logins(consensus_fsm(c->api->cfg.consensus)));
    } else {
        people_catch_up(c);
    }
}

void people_revoke_logins(struct call *c)
{
    people_catch_up(c);
    if (--c->api->n_watchers == 0) {
        table_deinit(&c->api->watched_logins);
    }
}

/* --- reports --- */

struct people_report {
    struct listing listing;
    uint64_t no;
};

static bool people_report_step(struct call *c)
{
    (void)c;
    return false;
}

static void people_write_ended(const struct fsm *f, uint64_t no, struct jsonw *w)
{
    struct chain_link entry;
    yyjson_doc *doc = NULL;
    yyjson_val *ended;

    if (!fsm_note_next(f, no - 1, &entry) || entry.no != no ||
        json_parse(entry.text, &doc, NULL) != 0) {
        return;
    }
    ended = yyjson_obj_get(yyjson_doc_get_root(doc), "before");
    if (ended != NULL) {
        jsonw_key(w, "ended");
        jsonw_val(w, ended);
    }
    yyjson_doc_free(doc);
}

static void people_report_end(struct call *c)
{
    struct people_report *r = CONTAINER_OF(c->listing, struct people_report, listing);
    const int64_t now_ms = clock_expiry_ms(clock_system());
    struct jsonw *w = &r->listing.w;

    jsonw_init_obj(w, &c->out);
    jsonw_kslice(w, "name", c->wanted);
    if (r->no == 0) {
        offboard_write_created(listing_fsm(c), c->wanted, now_ms, &c->arena, w);
    } else {
        people_write_ended(listing_fsm(c), r->no, w);
        offboard_write_remaining(listing_fsm(c), c->wanted, now_ms, &c->arena, w);
    }
    call_tell_unconfirmed(c, w);
    jsonw_obj_end(w);
}

static void people_on_confirmed(struct broadcast *k)
{
    struct call *c = CONTAINER_OF(k, struct call, confirm);
    struct people_report *r = arena_zalloc(&c->arena, sizeof *r);

    r->no = c->revision;
    listing_start(c, &r->listing, people_report_step, people_report_end);
}

/* As for any key that ends, the other nodes are waited for. */
void people_report(struct call *c, uint64_t no)
{
    c->revision = no;
    if (no == 0) {
        people_on_confirmed(&c->confirm);
    } else {
        confirm_begin(&c->confirm, c->api->cfg.finder->confirmer,
                      fsm_revision(consensus_fsm(c->api->cfg.consensus)), &c->arena,
                      people_on_confirmed);
    }
}

void people_write_creator(struct slice who, struct jsonw *w)
{
    jsonw_key(w, "created_by");
    if (who.n > 0) {
        jsonw_slice(w, who);
    } else {
        jsonw_null(w);
    }
}

/* --- users and logins that do not match --- */

struct people_list {
    struct listing listing;
    struct people_unmatched at;
};

static bool people_list_step(struct call *c)
{
    struct people_list *l = CONTAINER_OF(c->listing, struct people_list, listing);
    const struct people people = people_of(listing_fsm(c));
    struct jsonw *w = &l->listing.w;

    if (!people_unmatched_next(&people, &l->at)) {
        return false;
    }
    if (l->at.name.n > 0 && page_take(&l->listing.page, l->at.cursor)) {
        jsonw_obj(w);
        jsonw_kslice(w, "name", l->at.name);
        jsonw_kstr(w, "status", l->at.scim_id.n > 0 ? "never_matched" : "not_provisioned");
        jsonw_ku64(w, "person", l->at.id);
        if (l->at.scim_id.n > 0) {
            jsonw_kslice(w, "scim_id", l->at.scim_id);
            jsonw_kbool(w, "active", !l->at.has_left);
        }
        jsonw_obj_end(w);
    }
    return !l->listing.page.more;
}

void people_status(struct call *c)
{
    struct people_list *l = arena_zalloc(&c->arena, sizeof *l);

    if (page_begin(c, PAGE_CURSOR_BYTES_MAX, &l->listing.page)) {
        l->at.cursor = l->listing.page.after;
        listing_open(c, &l->listing);
        listing_start(c, &l->listing, people_list_step, listing_close);
    }
}

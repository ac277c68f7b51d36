#include "node/pipeline/request/customer.h"

#include "base/check.h"
#include "base/levels.h"
#include "base/text/percent.h"

#define CUSTOMER_KEPT PERCENT_UNRESERVED "@"

/* Encoding keeps one attribute from being read as another, because clients choose tags. */
static void customer_add(struct buf *out, const char *name, struct slice tag, struct slice value)
{
    if (value.n > 0) {
        buf_add(out, "&", out->n > 0);
        buf_add_str(out, name);
        percent_encode(out, tag, CUSTOMER_KEPT);
        buf_add_u8(out, '=');
        percent_encode(out, value, CUSTOMER_KEPT);
    }
}

/* Returns whom the key or login was issued to. Unlike a user, no request can choose that. */
static struct slice customer_owner(const struct req *r)
{
    return req_bound_user(r).n > 0 ? r->caller.attribution.user : r->caller.key->spec.owner;
}

/* A person's aliases are left out, because they may come from claims that the person chooses. */
static struct slice customer_name(const struct req *r, struct view_customer by, struct slice owner)
{
    const struct view_facts *f = &r->caller.attribution;
    const struct slice none = SLICE("");
    struct slice name;
    struct buf out;

    buf_init(&out, FIELD_TEXT_MAX);
    customer_add(&out, "key", none, by.key ? r->caller.key->id : none);
    customer_add(&out, "owner", none, owner);
    customer_add(&out, "user", none, by.user ? f->user : none);
    customer_add(&out, "session", none, by.session ? f->session : none);
    for (size_t i = 0; i < f->n_tags; i++) {
        customer_add(&out, "tag.", f->tags[i].key, by.tags >> i & 1 ? f->tags[i].value : none);
    }
    ASSERT(!out.full);
    name = out.n > 0 ? arena_slice(r->arena, buf_slice(&out)) : none;
    buf_deinit(&out);
    return name;
}

struct slice customer_of(const struct req *r)
{
    const struct view_team *team = view_team_find(r->view, r->caller.key);
    const struct view_customer by = view_customer(r->view, r->caller.key, &r->caller.attribution);
    /* A customer's objects are also reached through the backend that names the customer. */
    const bool is_owners = !(by.user && r->caller.attribution.user.n > 0) &&
                           (team == NULL || team->object_owner != SPEC_OWNER_TEAM);
    const struct slice owner = is_owners ? customer_owner(r) : SLICE("");

    return owner.n > 0 || by.key || by.user || by.session || by.tags != 0
               ? customer_name(r, by, owner)
               : SLICE("");
}

struct slice customer_attributes(const struct req *r)
{
    return customer_name(r, (struct view_customer){true, true, true, UINT64_MAX},
                         customer_owner(r));
}

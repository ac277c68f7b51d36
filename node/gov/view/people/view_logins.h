/* What workers know about the logins that the gateway has granted (raft/state/login/). A login
 * that has not ended is absent, so a new one works on every node at once. Thread: any. */
#ifndef NODE_GOV_VIEW_LOGINS_H_
#define NODE_GOV_VIEW_LOGINS_H_

#include "node/auth/oauth/sealed.h"
#include "node/gov/view/view.h"

bool view_login_has_ended(const struct view *v, struct slice id);

struct view_login {
    struct slice person, id;
};
/* Returns the login with which someone has answered a device's user code, or NULL. */
const struct view_login *view_login_of_code(const struct view *v, struct slice code);

/* The sealer accepts texts from before a rotation of the master key for @overlap_ms after it. */
struct oauth_sealer view_sealer(const struct view *v, int64_t now_ms, uint64_t overlap_ms);

/* Returns one key for each team that @groups lead to, ordered by team. It is the first valid key
 * by name, or else one that is not valid now. */
size_t view_login_keys(const struct view *v, const struct view_groups *groups, int64_t now_ms,
                       struct arena *a, const struct view_key ***ret);

#endif /* NODE_GOV_VIEW_LOGINS_H_ */

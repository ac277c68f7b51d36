/* The one name under which budgets, limits, usage and the log count a user. */
#include "raft/state/people/people_i.h"

struct slice people_fold_address(struct slice name, char room[NAME_BYTES_MAX])
{
    return name.n > 0 && name.n <= NAME_BYTES_MAX && slice_find(name, '@') < name.n
               ? people_fold(name, room)
               : name;
}

struct slice people_current_name(const struct people *p, struct slice name,
                                 char room[NAME_BYTES_MAX])
{
    struct people_name n;

    if (name.n > NAME_BYTES_MAX) {
        return name;
    }
    if (people_name_get(p, name, &n)) {
        return n.user.n > 0 ? n.user : name;
    }
    return people_user_of(p->records, people_fold_address(name, room));
}

/* Copies and decodes the library's lists of servers. */
#include <string.h>

#include "raft/engine/engine.h"

int raft_conf_copy(const struct raft_configuration *from, struct raft_configuration *to)
{
    raft_configuration_init(to);
    for (unsigned i = 0; i < from->n; i++) {
        int rv = raft_configuration_add(to, from->servers[i].id, from->servers[i].address,
                                        from->servers[i].role);
        if (rv != 0) {
            raft_configuration_close(to);
            return rv;
        }
    }
    return 0;
}

int raft_conf_decode(struct slice bytes, struct raft_configuration *to)
{
    /* A version byte and a 64-bit count; then each server's ID, address, a zero and its role. */
    static const char zeros[7] = {0};
    struct raft_buffer whole = {(void *)(uintptr_t)bytes.p, bytes.n};
    size_t at = 9;

    raft_configuration_init(to);
    if (bytes.n < at || memcmp(bytes.p + 2, zeros, sizeof zeros) != 0) {
        return RAFT_MALFORMED;
    }
    for (unsigned left = (unsigned char)bytes.p[1]; left > 0; left--) {
        at += 8;
        if (at < bytes.n) {
            at += slice_find(slice_of(bytes.p + at, bytes.n - at), 0);
        }
        at += 2;
        if (at > bytes.n) {
            return RAFT_MALFORMED;
        }
    }
    return raft_configuration_decode(&whole, to);
}

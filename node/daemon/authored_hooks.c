#include "node/daemon/authored_hooks.h"

int authored_hooks_open(struct node *n, const uint8_t master[32], void (*on_fatal)(const char *why),
                        struct errmsg *err)
{
    const struct authored_cfg cfg = {.data_dir = n->cfg.data_dir,
                                     .master_key = master,
                                     .loop = n->loop,
                                     .mailbox = n->mailbox,
                                     .room_bytes = &n->disk.authored_room_bytes,
                                     .disk_tight = &n->disk.is_tight,
                                     .is_gateway = n->cfg.role == CONFIG_ROLE_GATEWAY,
                                     .copy_bytes_per_s = n->cfg.records_repair_bytes,
                                     .on_fatal = on_fatal};

    return authored_new(&cfg, &n->authored, err);
}

void authored_hooks_changed(void *arg, const struct authored_change *c)
{
    authored_on_change(((struct node *)arg)->authored, c);
}

bool authored_hooks_is_durable(void *arg, uint64_t seq)
{
    return authored_is_durable(((struct node *)arg)->authored, seq);
}

bool authored_hooks_is_held(void *arg, uint64_t raft_id)
{
    return authored_is_held(((struct node *)arg)->authored, raft_id);
}

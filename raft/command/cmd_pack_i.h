/* What cmd.c needs of the encoders in cmd_pack.c. Pure. */
#ifndef RAFT_COMMAND_CMD_PACK_I_H_
#define RAFT_COMMAND_CMD_PACK_I_H_

#include <msgpack.h>

#include "raft/command/cmd.h"

void cmd_pack_slice(msgpack_packer *k, struct slice s);
void cmd_pack_body(msgpack_packer *k, const struct cmd *c);
/* Returns whether @c has fields that only CMD_LEVEL_GATEWAYS knows. */
bool cmd_needs_gateways(const struct cmd *c);

#endif /* RAFT_COMMAND_CMD_PACK_I_H_ */

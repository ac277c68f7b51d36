/* The folder of `quorated --dev`: what a node needs is made there once, and stays.
 *
 *   quorated.yaml  ca.pem ca.key  peer.pem peer.key  master.key  admin.token  env  data/
 *
 * `env` is for the shell, and written last: before it is there no start has succeeded, and the
 * settings are written anew. Readable by their owner only. */
#ifndef NODE_DAEMON_DEV_FILES_H_
#define NODE_DAEMON_DEV_FILES_H_

#include "base/err.h"

#define DEV_PATH_BYTES 4096
#define DEV_NAME       "dev"
#define DEV_KEY_BYTES  96

/* @dir NULL: quorate/dev among the user's state ($XDG_STATE_HOME, ~/.local/state). @port 0: the one
 * it was made with, or DEV_PORT. @ret_dir: the folder's full name. */
int dev_files_make(const char *dir, unsigned port, char ret_dir[DEV_PATH_BYTES],
                   struct errmsg *err);
/* The key of `env`; "" when there is none. */
void dev_files_key(const char *dir, char ret[DEV_KEY_BYTES]);
int dev_files_write_env(const char *dir, const char *gateway, const char *admin, const char *key,
                        struct errmsg *err);

#endif /* NODE_DAEMON_DEV_FILES_H_ */

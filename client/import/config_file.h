/* Reads LiteLLM's config.yaml together with the files that it includes. */
#ifndef CLIENT_IMPORT_CONFIG_FILE_H_
#define CLIENT_IMPORT_CONFIG_FILE_H_

#include "client/cli.h"

/* Appends the merged configuration to @ret as JSON. Returns an exit code. */
int config_file_read(struct cli *cli, const char *name, struct buf *ret);

#endif /* CLIENT_IMPORT_CONFIG_FILE_H_ */

/* SDKs know a dataset by its title and a prompt by an alias, while the resource may have a derived
 * name such as "faq-answer-c66dc2c3242a". */
#ifndef CLIENT_CMD_EDIT_TITLES_H_
#define CLIENT_CMD_EDIT_TITLES_H_

#include "base/limits.h"
#include "client/cli.h"

struct titles_name {
    char text[NAME_BYTES_MAX + 1];
};

/* If no resource of @kind is named *@name but one has that title or alias, copies that resource's
 * name to @ret and points *@name at it. Fails if there are several. Returns the exit code. */
int titles_resolve(struct cli *cli, const char *kind, const char **name, struct titles_name *ret);

#endif /* CLIENT_CMD_EDIT_TITLES_H_ */

/* Lets a key's secret stand for its name on the command line. The secret is never sent: an API key
 * contains its name, and an imported key is looked up by its SHA-256. */
#ifndef CLIENT_CMD_KEY_NAME_H_
#define CLIENT_CMD_KEY_NAME_H_

#include "client/cli.h"

enum key_name_care {
    KEY_NAME_BY_FORM, /* A short text without the form of a secret is a name. */
    KEY_NAME_ANY_TEXT /* Any text may be an imported key, so the cluster is asked first. */
};
/* Replaces *@word with the key's name if it is a secret, and no key's name. The exit code. */
int key_name_resolve(struct cli *cli, const char **word, enum key_name_care care);

#endif /* CLIENT_CMD_KEY_NAME_H_ */

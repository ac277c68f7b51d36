/* Sums up which recommended settings the new resources of a file lack, so that `apply` prints one
 * line even if it needs several requests. */
#ifndef CLIENT_CMD_MISSING_SETTINGS_H_
#define CLIENT_CMD_MISSING_SETTINGS_H_

#include "base/arena.h"
#include "base/json.h"

struct missing_settings {
    struct missing_setting *first;
};

void missing_settings_add(struct missing_settings *m, yyjson_val *response, struct arena *a);
void missing_settings_print(const struct missing_settings *m);

#endif /* CLIENT_CMD_MISSING_SETTINGS_H_ */

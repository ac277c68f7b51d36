/* What the handlers of datasets share. Thread: raft. */
#ifndef NODE_ADMIN_API_RECORDS_DATASETS_H_
#define NODE_ADMIN_API_RECORDS_DATASETS_H_

#include "node/admin/api/api_i.h"

/* Replaces a title in @name with the dataset's name. On false, an error response has been sent. */
bool datasets_name(struct call *c, struct slice *name);

#endif /* NODE_ADMIN_API_RECORDS_DATASETS_H_ */

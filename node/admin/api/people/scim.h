/* SCIM 2.0 for users (RFC 7644), through which an identity provider says who has left. */
#ifndef NODE_ADMIN_API_PEOPLE_SCIM_H_
#define NODE_ADMIN_API_PEOPLE_SCIM_H_

#include "node/admin/api/api_i.h"

#define SCIM_PATH           "scim/v2/"
#define SCIM_BODY_BYTES_MAX (1u << 20)

#endif /* NODE_ADMIN_API_PEOPLE_SCIM_H_ */

/* Reads the calling key's own budget, for the routes of other gateways that describe it. */
#ifndef NODE_ENDPOINTS_SYSTEM_KEY_INFO_H_
#define NODE_ENDPOINTS_SYSTEM_KEY_INFO_H_

#include "node/pipeline/request/req.h"
#include "node/policy/litellm/litellm_key.h"

/* @done gets @r as its owner, and passes the lines to key_info_budget(). */
enum step_result key_info_ask(struct req *r, gov_quota_cb done);
void key_info_cancel(struct req *r);
struct litellm_key_budget key_info_budget(struct req *r, const struct gov_quota_line *lines,
                                          size_t n);

#endif /* NODE_ENDPOINTS_SYSTEM_KEY_INFO_H_ */

/* Recognizes requests for LiteLLM's and OpenRouter's management APIs, which the admin API
 * serves. */
#ifndef NODE_ENDPOINTS_SYSTEM_MANAGEMENT_H_
#define NODE_ENDPOINTS_SYSTEM_MANAGEMENT_H_

#include <stdint.h>

/* The SHA-256 of the token in admin_token_file. It is set before the workers start. */
extern uint8_t management_file_token[32];

#endif /* NODE_ENDPOINTS_SYSTEM_MANAGEMENT_H_ */

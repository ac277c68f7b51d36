/* Notes the id of a response as the client gets it. Applications report that id in their spans,
 * which joins them to the request. Thread: worker. */
#ifndef NODE_PIPELINE_ATTEMPT_RELAY_RESPONSE_ID_H_
#define NODE_PIPELINE_ATTEMPT_RELAY_RESPONSE_ID_H_

#include "node/pipeline/attempt/attempt.h"

/* Call this while a->relay.hold has the response, or the first events of a stream. */
void response_id_note(const struct attempt *a);

#endif /* NODE_PIPELINE_ATTEMPT_RELAY_RESPONSE_ID_H_ */

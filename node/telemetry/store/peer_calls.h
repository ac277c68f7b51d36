/* The calls about records that nodes make to each other, as values of consensus_call.what. The
 * numbers are part of the wire protocol. */
#ifndef NODE_TELEMETRY_STORE_PEER_CALLS_H_
#define NODE_TELEMETRY_STORE_PEER_CALLS_H_

#include "base/levels.h"

#define RECORDS_CALL_QUERY 2 /* Run a query; the reply is from search_result(). */
/* node/telemetry/placement/keeper.h describes these. */
#define RECORDS_CALL_CATALOG 5
#define RECORDS_CALL_APPEND  6
#define RECORDS_CALL_FETCH   7
#define RECORDS_CALL_LOOKUP  8
#define RECORDS_CALL_USAGE   9  /* See usage_read.h. */
#define RECORDS_CALL_ABANDON 10 /* A member may leave although records are lost with it. */
/* Earlier versions send copies with 1 and 4, and ask for sums with 3. These are refused.
 * node/gov/confirm.h uses 12 and node/gov/renew.h uses 16. */

#endif /* NODE_TELEMETRY_STORE_PEER_CALLS_H_ */

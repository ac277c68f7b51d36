/* The calls about records that nodes make to each other, as values of consensus_call.what. The
 * numbers are part of the wire protocol. */
#ifndef NODE_TELEMETRY_STORE_PEER_CALLS_H_
#define NODE_TELEMETRY_STORE_PEER_CALLS_H_

#define RECORDS_CALL_ROWS  1 /* Store a replica of these rows. */
#define RECORDS_CALL_QUERY 2 /* Run a query; the reply is from search_result(). */
#define RECORDS_CALL_SUMS  3 /* Run a query; the reply is from sums_write(). */
#define RECORDS_CALL_BLOCK 4 /* Store a replica of a block from store_make_block(). */
/* node/gov/confirm.h uses 12 and node/gov/renew.h uses 16. */

#endif /* NODE_TELEMETRY_STORE_PEER_CALLS_H_ */

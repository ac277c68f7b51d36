/* What nodes ask each other about records: consensus_call.what. The answer to ASK_FIND is that of
 * search_answer(). The numbers are on the wire. */
#ifndef NODE_TELEMETRY_STORE_ASK_H_
#define NODE_TELEMETRY_STORE_ASK_H_

#define ASK_KEEP  1 /* Rows, to be kept in copy. */
#define ASK_FIND  2 /* A query. */
#define ASK_SUM   3 /* A query whose answer is that of sums_write(). */
#define ASK_BLOCK 4 /* What store_make_block() has made, to be kept in copy. */
/* 12 is ASK_CONFIRM of node/gov/confirm.h, 16 ASK_RENEW of node/gov/renew.h. */

#endif /* NODE_TELEMETRY_STORE_ASK_H_ */

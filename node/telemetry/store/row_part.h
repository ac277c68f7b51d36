/* An input or output can arrive in parts: lists of messages that each begin with the time of their
 * event, as 20 digits. row_merge() unites such lists. */
#ifndef NODE_TELEMETRY_STORE_ROW_PART_H_
#define NODE_TELEMETRY_STORE_ROW_PART_H_

#define ROW_PART_KEY   "event_time"
#define ROW_PART_START "[{\"" ROW_PART_KEY "\":"

#endif /* NODE_TELEMETRY_STORE_ROW_PART_H_ */

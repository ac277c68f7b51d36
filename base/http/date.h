/* Dates in HTTP headers. Fuzzed. */
#ifndef BASE_HTTP_DATE_H_
#define BASE_HTTP_DATE_H_

#include <stdint.h>

#include "base/slice.h"

#define HTTP_DATE_BYTES 40

/* "Wed, 21 Oct 2026 07:28:00 GMT" */
void http_date_text(int64_t unix_ms, char out[static HTTP_DATE_BYTES]);
/* All three forms of RFC 9110: that one, "Wednesday, 21-Oct-26 07:28:00 GMT" (a year is at most 50
 * years after @now_ms) and "Wed Oct 21 07:28:00 2026". */
[[nodiscard]] int http_date_parse(struct slice text, int64_t now_ms, int64_t *ret_unix_ms);
/* Reads a delay in units of @unit_ms, which is 1 or 1000, and rounds it up to milliseconds. It may
 * have a fraction, as the vendors' SDKs accept. Returns -1 if @text is no such number. */
int64_t http_delay_ms(struct slice text, uint64_t unit_ms);

#endif /* BASE_HTTP_DATE_H_ */

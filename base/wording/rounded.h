/* Dollar amounts in sentences for people. JSON, CSV and tables keep every digit. */
#ifndef BASE_WORDING_ROUNDED_H_
#define BASE_WORDING_ROUNDED_H_

#include "base/money.h"

/* Rounds to the nearest cent, but keeps two significant digits: "12.50", "3", "0.0042". */
char *rounded_usd(i128 pusd, char out[AMOUNT_TEXT_BYTES]);
/* The same for an amount in @text, which is returned as it is unless it is a number. */
const char *rounded_usd_text(const char *text, char out[AMOUNT_TEXT_BYTES]);

#endif /* BASE_WORDING_ROUNDED_H_ */

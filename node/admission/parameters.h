/* Finds the parameters of a request that a target may lack. Pure. */
#ifndef NODE_ADMISSION_PARAMETERS_H_
#define NODE_ADMISSION_PARAMETERS_H_

#include "node/llm/dialect/dialect.h"

enum { /* Records store these bits. */
       PARAMETER_LOGPROBS = 1,
       PARAMETER_STOP = 2,
       PARAMETER_FORCED_CALL = 4,
       PARAMETER_FORMAT = 8,
       PARAMETER_REASONING = 16,
       PARAMETER_NO_REASONING = 32,
       PARAMETER_OTHER = 64, /* A member of which nothing is known, so a replay cannot judge it. */
       PARAMETERS_COSTLY = PARAMETER_FORMAT | PARAMETER_OTHER /* These may add to the bound. */
};

/* Call this after chat_scan_end(). */
unsigned parameters_read(const struct chat_scan *s, const struct chunkq *body);

#endif /* NODE_ADMISSION_PARAMETERS_H_ */

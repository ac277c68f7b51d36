/* What Helicone's logger sends of a request that went past the gateway. Pure. */
#ifndef NODE_SPANS_HELICONE_H_
#define NODE_SPANS_HELICONE_H_

#include "base/json.h"
#include "node/spans/span.h"

/* {"providerRequest", "providerResponse", "timing"}: one row; who and when it came is in s->like,
 * its id too. Q_EPROTO. */
int helicone_read(struct spans *s, struct slice body, struct errmsg *err);

#endif /* NODE_SPANS_HELICONE_H_ */

/* What Helicone's logger sends of a request that went past the gateway. Pure. */
#ifndef NODE_TELEMETRY_FORMATS_HELICONE_H_
#define NODE_TELEMETRY_FORMATS_HELICONE_H_

#include "base/json.h"
#include "node/telemetry/formats/span.h"

/* {"providerRequest", "providerResponse", "timing"}: one row; who and when it came is in s->like,
 * its id too. Q_EPROTO. */
int helicone_read(struct spans *s, struct slice body, struct errmsg *err);

#endif /* NODE_TELEMETRY_FORMATS_HELICONE_H_ */

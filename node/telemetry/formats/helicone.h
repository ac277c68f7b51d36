/* Reads Helicone's manual log format, in which a client reports a model call that bypassed the
 * gateway. Does no I/O. */
#ifndef NODE_TELEMETRY_FORMATS_HELICONE_H_
#define NODE_TELEMETRY_FORMATS_HELICONE_H_

#include "base/json.h"
#include "node/telemetry/formats/span.h"

/* Turns {"providerRequest", "providerResponse", "timing"} into one row. Its id, sender and arrival
 * time come from s->defaults. Returns Q_EPROTO if a part is missing. */
int helicone_read(struct spans *s, struct slice body, struct errmsg *err);

#endif /* NODE_TELEMETRY_FORMATS_HELICONE_H_ */

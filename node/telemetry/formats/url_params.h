/* The parameters in the query of a URL, as the SDKs' APIs take them. Does no I/O. */
#ifndef NODE_TELEMETRY_FORMATS_URL_PARAMS_H_
#define NODE_TELEMETRY_FORMATS_URL_PARAMS_H_

#include "base/arena.h"
#include "base/buf.h"

struct url_param {
    struct slice name, value; /* Decoded; '+' stands for a space. */
    bool is_repeat;           /* An earlier parameter has the same name. */
};
struct url_params {
    struct url_param *v;
    size_t n;
};

struct url_params url_params_read(struct slice query, struct arena *a);
/* Returns the first value of @name; "" if there is none. */
struct slice url_params_get(const struct url_params *all, struct slice name);
/* Returns the number of values of @name that are not empty. */
size_t url_params_all(const struct url_params *all, struct slice name, struct arena *a,
                      struct slice **ret);
/* Whether @name is one of the space-separated @words. */
bool url_params_is_listed(struct slice words, struct slice name);
/* Parses an ISO 8601 time. Without an offset it is in UTC. *@ret_text is the time in RFC 3339;
 * it and @a may be NULL. */
bool url_params_time(struct arena *a, struct slice text, struct slice *ret_text, uint64_t *ret_us);

#endif /* NODE_TELEMETRY_FORMATS_URL_PARAMS_H_ */

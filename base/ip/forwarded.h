/* Finds the client in a header to which each proxy appends the address that it saw. Pure. */
#ifndef BASE_IP_FORWARDED_H_
#define BASE_IP_FORWARDED_H_

#include "base/ip/ip.h"

enum [[nodiscard]] forwarded_result {
    FORWARDED_TRUSTED, /* Every entry is a trusted proxy. An earlier line may have the client. */
    FORWARDED_FOUND,
    FORWARDED_UNKNOWN /* A trusted proxy wrote something other than an address. */
};

/* Reads @value from the right up to the first address that is not @trusted, because the client can
 * write anything to the left of that. *@ret is the last address read. With @has_parameters the
 * syntax is that of Forwarded (RFC 7239), otherwise that of X-Forwarded-For. */
enum forwarded_result forwarded_parse(struct slice value, bool has_parameters,
                                      const struct ip_ranges *trusted, struct ip *ret);

#endif /* BASE_IP_FORWARDED_H_ */

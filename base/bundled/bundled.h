/* Data that the portable programs carry for hosts that lack it. Other builds carry none. */
#ifndef BASE_BUNDLED_BUNDLED_H_
#define BASE_BUNDLED_BUNDLED_H_

#include <stdbool.h>
#include <stddef.h>

struct bundled_file {
    const char *p;
    size_t n;
};

struct bundled_zone {
    const char *name; /* NULL ends the list. */
    struct bundled_file file;
};

/* Mozilla's root certificates in PEM, or empty. */
extern const struct bundled_file bundled_ca_roots;
extern const struct bundled_zone bundled_zones[];

/* The files in which a host may keep its root certificates, in the order to try them; NULL after
 * the last. $SSL_CERT_FILE replaces them all. */
const char *bundled_host_roots_file(size_t i);
/* Whether bundled_ca_roots applies if none of those files exists. It does not when the environment
 * says whom to trust. */
bool bundled_roots_apply(void);

#endif /* BASE_BUNDLED_BUNDLED_H_ */

#include "base/bundled/bundled.h"

#include <openssl/x509.h>

#include <stdlib.h>

const char *bundled_host_roots_file(size_t i)
{
    static const char *const files[] = {
        "/etc/ssl/certs/ca-certificates.crt",                /* Debian, Ubuntu, Alpine, Arch */
        "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", /* RHEL, Fedora, Amazon Linux */
        "/etc/pki/tls/certs/ca-bundle.crt",                  /* Their older releases */
        "/etc/ssl/ca-bundle.pem",                            /* SUSE */
        "/etc/ssl/cert.pem",                                 /* Alpine without ca-certificates */
    };
    const char *chosen = getenv(X509_get_default_cert_file_env());

    if (i == 0) {
        return chosen != NULL ? chosen : X509_get_default_cert_file();
    }
    /* A distribution's own OpenSSL already knows the place. */
    if (chosen != NULL || bundled_ca_roots.n == 0 || i > sizeof files / sizeof files[0]) {
        return NULL;
    }
    return files[i - 1];
}

bool bundled_roots_apply(void)
{
    return bundled_ca_roots.n > 0 && getenv(X509_get_default_cert_file_env()) == NULL &&
           getenv(X509_get_default_cert_dir_env()) == NULL;
}

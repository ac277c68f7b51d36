/* Keeps a statically linked program from loading the host's shared libraries, which belong to
 * another C library. Only the portable build links this file. */
#include <openssl/crypto.h>

#include <nss.h>
#include <stddef.h>

__attribute__((constructor)) static void bundled_isolate(void)
{
    /* These two services are part of glibc. Any other in nsswitch.conf would be a module. */
    (void)__nss_configure_lookup("hosts", "files dns");
    (void)__nss_configure_lookup("passwd", "files");
    (void)__nss_configure_lookup("group", "files");
    (void)__nss_configure_lookup("services", "files");
    /* The host's openssl.cnf is for another version, and may name providers or engines. */
    (void)OPENSSL_init_crypto(OPENSSL_INIT_NO_LOAD_CONFIG, NULL);
}

/* The file `env` of a development cluster. An accepted one names no other host. */
#include <stdint.h>
#include <string.h>

#include "base/check.h"
#include "client/local.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

static void check_urls(const char *p)
{
    static const char host[] = "http://127.0.0.1:", blanks[] = " \t\r\n";

    for (p += strspn(p, blanks); *p != 0; p += strspn(p, blanks)) {
        ASSERT(strncmp(p, host, strlen(host)) == 0);
        p += strlen(host);
        ASSERT(strspn(p, "0123456789") == strcspn(p, blanks));
        p += strcspn(p, blanks);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    struct local_env env;
    struct arena arena;

    arena_init(&arena, NULL);
    if (local_parse(slice_of((const char *)data, n), &arena, &env)) {
        check_urls(env.gateways);
        check_urls(env.endpoint);
    }
    arena_deinit(&arena);
    return 0;
}

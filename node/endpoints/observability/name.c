#include "node/endpoints/observability/name.h"

#include "base/crypto.h"

#define NAME_HASH_CHARS 12

struct slice name_for_team(struct arena *a, struct slice team, struct slice title, size_t slug_max)
{
    char *slug = arena_zalloc(a, slug_max + 1), hex[2 * SHA256_BYTES + 1];
    uint8_t digest[SHA256_BYTES];

    for (size_t i = 0; i < title.n && i < slug_max; i++) {
        char c = title.p[i];
        bool valid = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
                     c == '_' || c == '.';
        slug[i] = valid ? c : '-';
    }
    crypto_sha256(slice_str(arena_printf(a, "%.*s\n%.*s", SLICE_FMT(team), SLICE_FMT(title))),
                  digest);
    hex_encode(digest, sizeof digest, hex);
    hex[NAME_HASH_CHARS] = 0;
    return slice_str(arena_printf(a, "%s-%s", slug, hex));
}

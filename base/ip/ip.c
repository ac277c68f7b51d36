#include "base/ip/ip.h"

#include <arpa/inet.h>
#include <string.h>
#include <sys/socket.h>

#define IP_V4_AT 12

static const uint8_t ip_v4_prefix[IP_V4_AT] = {[10] = 0xff, [11] = 0xff};

static bool ip_is_v4(const struct ip *a)
{
    return memcmp(a->bytes, ip_v4_prefix, sizeof ip_v4_prefix) == 0;
}

bool ip_parse(struct slice text, struct ip *ret)
{
    char copy[IP_TEXT_BYTES];

    if (text.n == 0 || slice_find(text, 0) < text.n || !slice_copy_str(text, copy, sizeof copy)) {
        return false;
    }
    memcpy(ret->bytes, ip_v4_prefix, sizeof ip_v4_prefix);
    return inet_pton(AF_INET, copy, ret->bytes + IP_V4_AT) == 1 ||
           inet_pton(AF_INET6, copy, ret->bytes) == 1;
}

static bool ip_is_port_suffix(struct slice s)
{
    uint64_t port;

    return s.n > 1 && s.p[0] == ':' && scan_u64(slice_of(s.p + 1, s.n - 1), UINT16_MAX, &port) == 0;
}

bool ip_parse_endpoint(struct slice text, struct ip *ret)
{
    size_t end;

    if (slice_starts(text, SLICE("["))) {
        end = slice_find(text, ']');
        return end < text.n && ip_parse(slice_of(text.p + 1, end - 1), ret) &&
               (end + 1 == text.n ||
                ip_is_port_suffix(slice_of(text.p + end + 1, text.n - end - 1)));
    }
    end = slice_find(text, ':');
    if (end < text.n && ip_is_port_suffix(slice_of(text.p + end, text.n - end))) {
        text.n = end;
    }
    return ip_parse(text, ret);
}

struct slice ip_text(const struct ip *a, char out[IP_TEXT_BYTES])
{
    if (ip_is_v4(a)) {
        (void)inet_ntop(AF_INET, a->bytes + IP_V4_AT, out, IP_TEXT_BYTES);
    } else {
        (void)inet_ntop(AF_INET6, a->bytes, out, IP_TEXT_BYTES);
    }
    return slice_str(out);
}

static struct ip ip_masked(const struct ip *a, unsigned bits)
{
    struct ip net = {{0}};

    memcpy(net.bytes, a->bytes, bits / 8);
    if (bits % 8 != 0) {
        net.bytes[bits / 8] = (uint8_t)(a->bytes[bits / 8] & (0xff00u >> bits % 8));
    }
    return net;
}

static bool ip_range_contains(const struct ip_range *r, const struct ip *a)
{
    const struct ip net = ip_masked(a, r->bits);

    return ip_is_v4(a) == ip_is_v4(&r->first) &&
           memcmp(net.bytes, r->first.bytes, sizeof net.bytes) == 0;
}

bool ip_range_parse(struct slice text, struct ip_range *ret)
{
    const size_t slash = slice_find(text, '/');
    const uint64_t width = slice_find(text, ':') < text.n ? 128 : 32;
    uint64_t bits = width;

    if (!ip_parse(slice_of(text.p, slash), &ret->first) ||
        (slash < text.n &&
         scan_u64(slice_of(text.p + slash + 1, text.n - slash - 1), width, &bits) != 0)) {
        return false;
    }
    ret->bits = (uint8_t)(128 - width + bits);
    return ip_range_contains(ret, &ret->first);
}

bool ip_ranges_contain(const struct ip_ranges *ranges, const struct ip *a)
{
    for (size_t i = 0; i < ranges->n; i++) {
        if (ip_range_contains(&ranges->v[i], a)) {
            return true;
        }
    }
    return false;
}

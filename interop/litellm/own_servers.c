/* Recognizes a company's own model server behind `openai/NAME`, which LiteLLM serves at no charge.
 * No name is resolved, so the result is the same wherever the import runs. */
#include "base/ip/ip.h"
#include "base/text/split.h"
#include "interop/litellm/litellm_i.h"

bool litellm_is_private(struct slice url)
{
    struct slice ranges = SLICE("0.0.0.0 127.0.0.0/8 10.0.0.0/8 172.16.0.0/12 192.168.0.0/16 "
                                "100.64.0.0/10 ::1 fc00::/7");
    struct slice host;
    struct ip_range range;
    struct ip ip;

    (void)split_next(&url, '/');
    (void)split_next(&url, '/');
    host = split_next(&url, '/');
    if (ip_parse_endpoint(host, &ip)) {
        while (ip_range_parse(scan_word(&ranges), &range)) {
            if (ip_ranges_contain(&(struct ip_ranges){&range, 1}, &ip)) {
                return true;
            }
        }
        return false;
    }
    /* Resolvers also take an address as one number, which has no dot. */
    if (litellm_matches("*@* [* 0* 1* 2* 3* 4* 5* 6* 7* 8* 9*", host)) {
        return false;
    }
    host.n = slice_find(host, ':');
    return host.n > 0 &&
           (slice_find(host, '.') == host.n ||
            litellm_matches("*.localhost *.local *.internal *.svc *.home.arpa", host));
}

bool litellm_is_own_model(struct litellm *l, const struct deployment *d, struct slice name)
{
    const struct slice key = LITELLM_FORMAT(l, "model/%.*s", SLICE_FMT(name));
    struct spec_model listed;
    const bool is_listed = !slice_starts(d->model, SLICE("gpt-oss")) &&
                           (slice_eq(litellm_guess_vendor(d->model), SLICE("openai")) ||
                            litellm_listed_price(l, d, &listed));
    const bool is_priced_here = l->from->taken != NULL && strmap_get(l->from->taken, key) != NULL &&
                                strmap_get(l->from->known, key) == NULL;

    return d->provider->is_private && strcmp(d->provider->vendor, "openai") == 0 && !is_listed &&
           !is_priced_here && litellm_param(l, d, "base_model") == NULL;
}

/* Workload identity federation: how a provider's identity is exchanged for the vendor's token. */
#ifndef BASE_SPEC_FEDERATION_H_
#define BASE_SPEC_FEDERATION_H_

#include "base/spec/field.h"

struct spec_federation {
    bool is_set;
    struct slice service_account_id, audience, token_url;
    struct slice identity_provider_id;                              /* For OpenAI. */
    struct slice federation_rule_id, organization_id, workspace_id; /* For Anthropic. */
};

#ifdef SPEC_TABLES
#define FEDERATION_ROW(name, text) \
    {#name, FIELD_TEXT, FIELD_FILLED, FIELD_AT(spec_federation, name), 256, .doc = text}

static const struct field federation_rows[] = {
    FEDERATION_ROW(service_account_id, "The service account at the vendor. OpenAI requires it."),
    FEDERATION_ROW(identity_provider_id, "OpenAI's workload identity provider. Required there."),
    FEDERATION_ROW(federation_rule_id, "Anthropic's federation rule. Required there."),
    FEDERATION_ROW(organization_id, "Your organization at Anthropic. Required there."),
    FEDERATION_ROW(workspace_id, "The workspace at Anthropic, if the rule covers several."),
    FEDERATION_ROW(audience, "The audience of the cloud's token. The default is the URL of the "
                             "vendor's API. With azure, it is required: your application ID URI."),
    {"token_url", FIELD_URL, FIELD_AT(spec_federation, token_url),
     .doc = "The token endpoint. The default is https://auth.openai.com/oauth/token for OpenAI, "
            "and /v1/oauth/token at base_url for Anthropic."},
};
static const struct field_table federation_table = {.doc = "A token exchange at the vendor.",
                                                    FIELD_ROWS(federation_rows)};
#endif

#endif /* BASE_SPEC_FEDERATION_H_ */

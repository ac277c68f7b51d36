/* Describes the provider and model that a request is translated for. */
#ifndef NODE_LLM_TRANSLATE_CORE_TARGET_H_
#define NODE_LLM_TRANSLATE_CORE_TARGET_H_

#include "node/llm/profile/profile.h"

/* The places at which the gateway adds a prompt cache mark, unless the client has its own. */
enum {
    CACHE_AT_TOOLS = 1,
    CACHE_AT_SYSTEM = 2,
    CACHE_AT_PREVIOUS = 4, /* Where the conversation's previous request ended. */
    CACHE_AT_END = 8
};

#define PROMPT_CACHE_KEY_BYTES 33

struct cache_plan {
    unsigned marks;                   /* CACHE_AT_* */
    bool hour;                        /* The marks ask for a lifetime of one hour. */
    char key[PROMPT_CACHE_KEY_BYTES]; /* The `prompt_cache_key` if the client has none, or "". */
};

/* What a translation did that affects the price, beside what the new body says. */
struct translate_billing {
    uint32_t added_marks_ttl_s; /* The lifetime of the marks that it added, or 0. */
    const char *vertex_tier;    /* The service tier, which Vertex AI takes in a header, or NULL. */
};

/* The groups of fitting rules. A translation gets all, and a repair those that it needs. */
enum {
    FIT_SETTINGS = 1 << 0, /* The output limit, reasoning, sampling and the user ID. */
    FIT_HISTORY = 1 << 1,  /* The order of turns, blank texts, and unpaired calls and results. */
    FIT_CALL_IDS = 1 << 2,
    FIT_CALL_REASONING = 1 << 3, /* The signature or the reasoning that a call must have. */
    FIT_MEDIA = 1 << 4,
    FIT_CHOICE = 1 << 5,
    FIT_TOOLS = 1 << 6, /* Their names and schemas. */
    FIT_OUTPUT = 1 << 7,
    FIT_STOPS = 1 << 8,
    FIT_MARKS = 1 << 9,
    FIT_ALL = (1 << 10) - 1,
    /* The provider has the Responses API without its namespaces, custom tools or tool search. */
    FIT_TOOL_TYPES = 1 << 10
};

/* What fitting and the request writer need to know about the target. */
struct translate_target {
    enum dialect dialect;
    struct slice model;
    /* What the model accepts. NULL means the built-in profile of `model` on an unknown server. */
    const struct model_profile *profile;
    /* The most output tokens that the key and the model allow, or at most 0 if that is unknown. */
    int64_t max_output;
    bool stream;      /* The client asked for a stream in its URL path. */
    bool is_regional; /* Its own region meets the request's `inference_geo`. */
    bool lenient;     /* Drop unsupported fields instead of rejecting the request. */
    bool counts;      /* The request counts prompt tokens instead of generating. */
    bool limited;     /* A budget or the key adds an output limit to a request that has none. */
    bool vertex;      /* Gemini is served by Vertex AI, whose methods and bodies differ a little. */
    bool no_user;     /* The vendor rejects the end user's ID. */
    /* The response will not be translated back, so tools cannot be renamed or output wrapped. */
    bool one_way;
    bool was_rejected; /* The provider has rejected the request that is repaired. */
    /* If the client wrote the request for this API: the groups of rules that may change it. */
    unsigned repairs;
    const struct vendor *vendor;     /* Who bills the request; NULL for an unknown server. */
    bool lacks_flex, lacks_priority; /* These service tiers must not be requested. */
    /* A platform hosts the API in a form that has no fields for tiers and cache options. */
    bool lacks_options;
    struct cache_plan cache;
    struct slice beta_flags;        /* Anthropic's flags for Converse, separated by commas. */
    bool stores;                    /* The gateway stores responses, so `store` is honored. */
    struct slice previous_response; /* The response repeats this as `previous_response_id`. */
};

#endif /* NODE_LLM_TRANSLATE_CORE_TARGET_H_ */

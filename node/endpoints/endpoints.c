#include "node/endpoints/endpoints.h"

/* Several rows share a handler. */
#pragma GCC diagnostic ignored "-Wredundant-decls"
#define X(methods, paths, permission, body, name, description) \
    extern const struct handler name##_handler;
#include "node/endpoints/endpoints.def"
#undef X

/* The short names that the table uses. */
enum {
    GET = METHOD_GET,
    HEAD = METHOD_HEAD,
    POST = METHOD_POST,
    PUT = METHOD_PUT,
    PATCH = METHOD_PATCH,
    DELETE = METHOD_DELETE,
    OPTIONS = METHOD_OPTIONS,
    ANY = METHOD_ANY
};
#define PERMISSION_ERASE PERMISSION_READ /* sdk_erase() checks the rest. */
#define BODY_NONE        ENDPOINT_BODY_NONE, 0
#define BODY_STREAM      ENDPOINT_BODY_STREAM, 0
#define BODY_BUFFER(mib) ENDPOINT_BODY_BUFFER, (uint64_t)(mib) << 20
#define PATHS(...)       __VA_ARGS__
#define OPENAI(path)     "/v1/" path, "/openai/v1/" path, "/openai/deployments/{*}/" path
/* The AI SDK omits "models/" when the name contains a slash. */
#define GEMINI(method) \
    "/v1beta/models/{*}:" method, "/v1/models/{*}:" method, "/v1beta/{*}:" method, "/v1/{*}:" method

const struct endpoint endpoints_table[] = {
#define X(methods, paths, permission, body, name, description) \
    {methods, {paths}, PERMISSION_##permission, BODY_##body, &name##_handler, description},
#include "node/endpoints/endpoints.def"
#undef X
    {.handler = NULL},
};

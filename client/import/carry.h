/* Carries a converted LiteLLM proxy over to a cluster. All state is in the cluster, so any run can
 * follow an interrupted one. A function that returns an exit code has already printed the error. */
#ifndef CLIENT_IMPORT_CARRY_H_
#define CLIENT_IMPORT_CARRY_H_

#include "base/strmap.h"
#include "client/cli.h"
#include "interop/litellm/litellm.h"

#define CARRY_OWNER         "litellm/proxy" /* The annotation that tells several proxies apart. */
#define CARRY_DEFAULT_OWNER "litellm"

struct carry {
    struct cli *cli;
    const char *owner;
    struct arena *arena;
    struct strmap live;         /* Maps "KIND/NAME" to the resource as the cluster has listed it. */
    struct strmap known, taken; /* As in struct litellm_source. */
    struct strmap deleted;      /* "KIND/ID" of each resource that was deleted here. */
    struct strmap owners;       /* The users whom the converted keys name. */
    size_t n_unaccepted;        /* The differences that stop the import. */
    struct litellm_result result;
};

/* Reads the cluster's resources into the three maps. */
int carry_read(struct carry *c);
/* Returns "KIND/NAME". */
struct slice carry_key(struct carry *c, yyjson_val *item);
/* Marks @spec, which belongs to the converted resource @item, as this import's. */
void carry_annotate(struct carry *c, yyjson_val *item, yyjson_mut_doc *doc, yyjson_mut_val *spec);
/* Returns the value that the variable of @item's credential has in this shell, or "". */
struct slice carry_credential(yyjson_val *item);
/* Writes @resources and the spending of c->result. */
int carry_out(struct carry *c, yyjson_val *resources);

#endif /* CLIENT_IMPORT_CARRY_H_ */

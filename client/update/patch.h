/* The difference between two versions of a spec. Arguments are objects in one document. Pure. */
#ifndef CLIENT_UPDATE_PATCH_H_
#define CLIENT_UPDATE_PATCH_H_

#include "base/json.h"

/* Returns the merge patch (RFC 7396) from @was to @is. It cannot set a member to null or move
 * it, but it names the object in which one has moved. */
yyjson_mut_val *patch_between(yyjson_mut_doc *doc, yyjson_mut_val *was, yyjson_mut_val *is);
/* Makes the changes from @was to @is in @target too, including those to null. */
void patch_replay(yyjson_mut_doc *doc, yyjson_mut_val *was, yyjson_mut_val *is,
                  yyjson_mut_val *target);

#endif /* CLIENT_UPDATE_PATCH_H_ */

/* For objects that a peer makes as large as it likes. yyjson finds a member by reading all that
 * precede it, so a search for each member of another object takes quadratic time. Thread: any. */
#ifndef BASE_JSON_INDEX_H_
#define BASE_JSON_INDEX_H_

#include "base/json.h"
#include "base/strmap.h"

/* Initializes @ret with the value of each key in @obj. The first of duplicate keys counts. */
void json_index(yyjson_val *obj, struct strmap *ret);
/* Like yyjson_equals(), in linear time whatever the order of members. */
bool json_equals(yyjson_val *a, yyjson_val *b);

#endif /* BASE_JSON_INDEX_H_ */

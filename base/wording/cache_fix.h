/* What to change about each cause of a prompt cache miss. The node and the client both say it. */
#ifndef BASE_WORDING_CACHE_FIX_H_
#define BASE_WORDING_CACHE_FIX_H_

const char *cache_fix(const char *cause); /* Returns "" for an unknown cause. */

#endif /* BASE_WORDING_CACHE_FIX_H_ */

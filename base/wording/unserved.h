/* What to do about a cluster that this version does not serve. Readiness and the admin API say it
 * alike. */
#ifndef BASE_WORDING_UNSERVED_H_
#define BASE_WORDING_UNSERVED_H_

#define UNSERVED_LEVEL                                                                       \
    "The cluster was not finalized on 0.8.0. With 0.8.0 or this version on every node, run " \
    "'quoratectl cluster finalize'."

#endif /* BASE_WORDING_UNSERVED_H_ */

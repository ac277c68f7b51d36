/* Collects what `doctor` examines and `support-bundle` saves, as one JSON object:
 *
 *   nodes     for each endpoint: endpoint, and either error or cluster, metrics and providers;
 *             not_ready, the reason, if /readyz fails
 *   backups, health, budgets, credit, coverage, price_changes    the items of these status lists
 *   unpriced  the result of UNPRICED_QUERY, if it could be run
 *   missing   the paths that could not be read
 *
 * Reads use the nodes' own copies, so that they work without a quorum. */
#ifndef CLIENT_DOCTOR_FACTS_H_
#define CLIENT_DOCTOR_FACTS_H_

#include "client/cli.h"

/* With @resources, the object also has `resources`, by kind, after redact_resource(). Numbers are
 * raw text. The caller frees the result. NULL if it is too large, which has then been reported. */
yyjson_doc *facts_collect(struct cli *cli, bool resources);

#endif /* CLIENT_DOCTOR_FACTS_H_ */

/* Active health checks (`health_check` of a provider). Every node offers to run them, the leader
 * names one in each region, and its verdict comes back to all with the health of the cluster.
 *
 *   CHECKER_FAILS failures in a row -> down: routes ask its models last; one that passes -> up
 *   the node that checks is silent  -> the leader names another
 *   no leader                       -> nobody checks, and the verdict lapses
 *
 * Thread: worker 0. */
#ifndef NODE_POLICY_ROUTING_CHECKER_H_
#define NODE_POLICY_ROUTING_CHECKER_H_

#define CHECKER_FAILS 2

struct gov_worker;
struct loop;
struct upstream;

struct checker *checker_new(struct loop *l, struct gov_worker *gov, struct upstream *u);
void checker_free(struct checker *c); /* Cancels what is under way. NULL is fine. */

#endif /* NODE_POLICY_ROUTING_CHECKER_H_ */

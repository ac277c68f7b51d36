/* Runs active health checks (a provider's `health_check`). Every node offers to run them, the
 * leader picks one per region, and its verdict reaches all nodes with the cluster's health data.
 *
 * CHECKER_FAILS consecutive failures mark a provider down, so that routes try its models last. One
 * success marks it up. If the checking node goes silent, the leader picks another. Without a leader
 * no node checks, and the verdict expires. Thread: worker 0. */
#ifndef NODE_POLICY_ROUTING_CHECKER_H_
#define NODE_POLICY_ROUTING_CHECKER_H_

#define CHECKER_FAILS 2

struct gov_worker;
struct loop;
struct upstream;

struct checker *checker_new(struct loop *l, struct gov_worker *gov, struct upstream *u);
void checker_free(struct checker *c); /* Cancels checks in flight. NULL is fine. */

#endif /* NODE_POLICY_ROUTING_CHECKER_H_ */

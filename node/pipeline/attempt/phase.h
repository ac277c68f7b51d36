/* What a call holds in each phase. Whoever moves an attempt into a phase calls phase_check().
 *
 *   phase      it                         money   caller's slots   provider's slot   prompt
 *   waiting    waits to be admitted       no      no               no                counted
 *   serving    is sent for a client       yes     yes              yes               counted
 *   standing   is raced, and may yet win  yes     no               yes               counted
 *   reading    is read for its usage      yes     no               yes               no
 *
 * A caller's slots and its count of memory end with its request, so a call that outlives the
 * request must keep neither them nor the prompt. A rate is not held: what a call has used of it
 * counts in the minute in which it was sent. drain.h bounds the number of calls that are read.
 * Thread: worker. */
#ifndef NODE_PIPELINE_ATTEMPT_PHASE_H_
#define NODE_PIPELINE_ATTEMPT_PHASE_H_

struct attempt;

enum phase { PHASE_WAITING, PHASE_SERVING, PHASE_STANDING, PHASE_READING };

/* Asserts that @a holds no more than @phase allows. */
void phase_check(const struct attempt *a, enum phase phase);

#endif /* NODE_PIPELINE_ATTEMPT_PHASE_H_ */

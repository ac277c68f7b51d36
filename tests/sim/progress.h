/* Disk faults one at a time on a healthy cluster, where it is known what must follow and how soon.
 * Random faults overlap, so they can only be checked for safety. */
#ifndef TESTS_SIM_PROGRESS_H_
#define TESTS_SIM_PROGRESS_H_

#include <stdbool.h>

bool progress_run(void); /* False after a failure. */

#endif /* TESTS_SIM_PROGRESS_H_ */

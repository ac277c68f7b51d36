/* The calls that differ between systems. quorated needs Linux, but quoratectl does not. */
#ifndef BASE_OS_OS_H_
#define BASE_OS_OS_H_

#include <limits.h>
#include <stdbool.h>
#include <stddef.h>

/* The absolute path of the running program. Without /proc it relies on the working directory
 * being the one that the program was started in. */
bool os_program_path(char out[PATH_MAX]);
void os_name_thread(const char *name);
/* Keeps other processes of the same user from reading this one's memory. */
void os_deny_inspection(void);
/* The size of a block from malloc(). */
size_t os_allocated_bytes(void *p);
/* Zeroes memory in a way that the compiler does not remove. */
void os_wipe(void *p, size_t n);

#endif /* BASE_OS_OS_H_ */

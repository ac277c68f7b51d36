/* The file PERMITS, and the image of it that the node works on.
 *
 * Workers write to the image for every request under a rate limit, so it must not be on a disk,
 * which can hang. It is in /dev/shm, where it also outlives a killed process, and a thread copies
 * it to the data directory. Without a writable /dev/shm the image is the file itself, because a
 * limit that survives a kill matters more than a worker whose node is stalled anyway.
 * Thread: raft. */
#ifndef NODE_GOV_PERMIT_FILE_H_
#define NODE_GOV_PERMIT_FILE_H_

#include <stdint.h>

/* These bytes of the content hold the name of the image, and are not the caller's. */
#define PERMIT_FILE_TOKEN_AT    1024
#define PERMIT_FILE_TOKEN_BYTES 8

struct permit_file;
/* Blocks. The image begins as the file or as the image of the previous process, whichever has the
 * higher @version_of. Returns NULL and sets errno on failure. */
struct permit_file *permit_file_open(const char *path, uint64_t (*version_of)(int fd));
int permit_file_image(const struct permit_file *f); /* A descriptor that may be mapped. */
/* From now on the image outlives the process. A node without rate limits leaves none behind. */
void permit_file_keep(struct permit_file *f);
void permit_file_save_soon(struct permit_file *f);
void permit_file_close(struct permit_file *f); /* Blocks until the image is on the disk. */

#endif /* NODE_GOV_PERMIT_FILE_H_ */

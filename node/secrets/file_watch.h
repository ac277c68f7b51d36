/* Notices that files have changed, by polling them every second on a thread of its own. Symbolic
 * links are followed, so it also sees a Kubernetes volume switch to a new directory, which inotify
 * on the file would miss. Thread: raft. */
#ifndef NODE_SECRETS_FILE_WATCH_H_
#define NODE_SECRETS_FILE_WATCH_H_

#include <stdbool.h>

struct file_watch;

struct file_watch *file_watch_new(void);
void file_watch_free(struct file_watch *w); /* It does not wait for the thread, which may hang. */
/* Call it before reading the file, so that no change is missed. The file need not exist. NULL and a
 * path that is already watched are ignored. */
void file_watch_add(struct file_watch *w, const char *path);
/* Forgets all files, and their changes so far. */
void file_watch_clear(struct file_watch *w);
/* Returns true, once, after files have changed and then stayed the same for a poll. The delay keeps
 * a half-written file, or a certificate without its new key, from being used. */
bool file_watch_take_change(struct file_watch *w);
bool file_watch_is_settling(struct file_watch *w); /* The last poll saw a change. */

#endif /* NODE_SECRETS_FILE_WATCH_H_ */

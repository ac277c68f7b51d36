/* What `quoratectl reconcile` and statements agree on in the note of a correction. */
#ifndef BASE_WORDING_CORRECTION_NOTE_H_
#define BASE_WORDING_CORRECTION_NOTE_H_

/* It ends the note of a correction that no known request has caused. */
#define CORRECTION_NOTE_SHARED ", shared by use"

#endif /* BASE_WORDING_CORRECTION_NOTE_H_ */

/* Reads RocksDB's write-ahead logs and its MANIFEST before RocksDB does, and names the place of
 * what it would pass over: its recovery takes zeros for space that was never written, and a bad
 * record at an end for a torn one.
 *
 * Both files are records in blocks of 32 KiB:
 *
 *   0       4     6      7
 *   | crc   | len | type | bytes |   type: 1 whole, 2 first, 3 middle, 4 last. Masked CRC-32C over
 *                                    type and bytes. Less than 7 bytes at a block's end are zeros.
 * A record of a write-ahead log begins with the number of its first operation (u64) and how many
 * there are (u32): they leave no gap. */
#ifndef STORAGE_VERIFY_H_
#define STORAGE_VERIFY_H_

#include "base/err.h"
#include "storage/mark.h"

/* @m: NULL when there is none. Q_ECORRUPT with file, offset and what is missing. What is behind the
 * last record of a write-ahead log (zeros of ahead.h, a torn record) is cut off then: RocksDB would
 * take a torn record before zeros for a damaged one. */
int verify_files(const char *dir, const struct mark *m, struct errmsg *err);
/* The MANIFEST in use and its length. False: CURRENT cannot be read. */
uint64_t verify_newest_log(const char *dir); /* Its number; 0: there is none. */
bool verify_manifest_now(const char *dir, uint64_t *ret_number, uint64_t *ret_bytes);
/* The number of the first write-ahead log from @from on; 0 if there is none. */
uint64_t verify_first_log(const char *dir, uint64_t from);

#endif /* STORAGE_VERIFY_H_ */

#include "base/table_hash.h"

#include "base/crypto.h"

static uint64_t table_hash_seed;

void table_hash_init(void)
{
    crypto_random(&table_hash_seed, sizeof table_hash_seed);
}

uint64_t table_hash(struct slice key)
{
    return slice_hash(key, table_hash_seed);
}

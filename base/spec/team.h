#ifndef BASE_SPEC_TEAM_H_
#define BASE_SPEC_TEAM_H_

#include "base/spec/labels.h"

struct spec_team {
    struct slice org; /* "" none */
    bool blocked, record_content;
    uint64_t record_keep_ms, record_content_keep_ms, record_bytes_max; /* 0: no bound. */
    struct spec_labels require; /* Of all who answer its requests. */
};

#ifdef SPEC_TABLES
static const struct field team_rows[] = {
    {"org", FIELD_NAME, FIELD_AT(spec_team, org), .of = KIND_ORG,
     .doc = "The organisation that it is part of."},
    {"blocked", FIELD_BOOL, FIELD_AT(spec_team, blocked), .otherwise = "false",
     .doc = "Refuses every request of its keys."},
    {"record_content", FIELD_BOOL, FIELD_AT(spec_team, record_content), .otherwise = "false",
     .level = 6,
     .doc = "What its requests and their answers say is recorded, too; without it only counts."},
    {"record_content_keep", FIELD_DURATION, FIELD_FILLED,
     FIELD_AT(spec_team, record_content_keep_ms), .level = 6,
     .doc = "Input and output are removed from its records after this time."},
    {"record_keep", FIELD_DURATION, FIELD_FILLED, FIELD_AT(spec_team, record_keep_ms), .level = 6,
     .doc = "Its records expire after this time, or after the node's records.keep."},
    {"record_size", FIELD_SIZE, FIELD_FILLED, FIELD_AT(spec_team, record_bytes_max), INT64_MAX,
     .level = 6, .values = "a size, like 500MiB",
     .doc = "What its records may take on each node's disk; the oldest make room."},
    LABELS_WANTED_ROW(spec_team),
};
static const struct field_table team_table = {
    .doc = "Who has keys, and who pays: budgets and limits match it.", FIELD_ROWS(team_rows)};
#endif

#endif /* BASE_SPEC_TEAM_H_ */

/* The first byte of a key in FSM_T_QUOTA says whose record it is. The values are stored. */
#ifndef RAFT_STATE_QUOTAS_QUOTA_KEYS_H_
#define RAFT_STATE_QUOTAS_QUOTA_KEYS_H_

/* They ascend, so that no value is used twice. */
enum quota_record {
    QUOTA_KEY_DELETED = 'D',    /* plan/ledger_plan_edit.c */
    QUOTA_KEY_MERGE_NOTE = 'G', /* each/ledger_merge.c */
    QUOTA_KEY_IMPORT = 'I',     /* ledger_import.c */
    QUOTA_KEY_RAISE = 'R',      /* each/ledger_raise.c */
    QUOTA_KEY_TEAM_SINCE = 'T', /* quotas/team_since.c */
    QUOTA_KEY_BOOK = 'b',       /* each/ledger_book.c */
    QUOTA_KEY_REGROUP = 'c',    /* each/ledger_regroup.c */
    QUOTA_KEY_EACH_COUNT = 'e', /* each/fsm_each_team.c */
    QUOTA_KEY_NOTE_FIRST = 'f', /* fsm_audit.c */
    QUOTA_KEY_MERGE_LINK = 'g', /* each/ledger_merge.c */
    QUOTA_KEY_NOTE_KEPT = 'k',  /* fsm_audit.c */
    QUOTA_KEY_MODE = 'm',       /* quotas/fsm_quota.c */
    QUOTA_KEY_NOTE = 'n',       /* fsm_audit.c */
    QUOTA_KEY_EACH_TEAM = 'o',  /* each/fsm_each_team.c */
    QUOTA_KEY_NOTE_SUMS = 's',  /* fsm_audit.c */
    QUOTA_KEY_TRANSITION = 't', /* levels/fsm_transition.c */
    QUOTA_KEY_EACH_SWEEP = 'w', /* each/fsm_each_sweep.c */
};

#endif /* RAFT_STATE_QUOTAS_QUOTA_KEYS_H_ */

q_library(raft_state
  PARTS approvals changes conditions credit doubt each forecast incidents levels lost months people plan pool quotas time totals
  SOURCES
    account_policy.c breaker.c fsm.c fsm_audit.c fsm_audit_backlog.c fsm_authored.c fsm_changes.c fsm_child.c
    fsm_child_pay.c fsm_item.c fsm_member.c fsm_resource.c fsm_result.c fsm_route.c fsm_snapshot.c ledger.c
    ledger_adjust.c ledger_calendar.c ledger_check.c ledger_close.c ledger_event.c ledger_loss.c ledger_record.c
    ledger_refusal.c ledger_resume.c ledger_rolling.c ledger_settle.c ledger_sync.c permit.c permit_record.c roster.c
    fsm_ahead.c fsm_annotation.c fsm_reads.c ledger_advance.c ledger_import.c ledger_repair.c
    sums.c usage.c usage_flat.c
    approvals/budget_request.c approvals/budget_step.c approvals/fsm_budget_request.c
    each/each_usage.c each/fsm_each_scope.c each/ledger_regroup.c
    changes/fsm_match.c changes/fsm_spec_edit.c changes/ledger_dates.c changes/ledger_window_rule.c
    child/child.c child/child_tree.c
    conditions/fsm_allowance.c conditions/fsm_backup.c conditions/fsm_condition.c conditions/fsm_prices.c
    conditions/fsm_ranking.c conditions/fsm_unknown.c
    credit/credit_apply.c credit/credit_cmd.c credit/credit_ledger.c credit/credit_pending.c credit/credit_record.c
    credit/credit_release.c
    doubt/ledger_doubt.c doubt/ledger_invoice.c
    each/fsm_each.c each/fsm_each_read.c each/fsm_each_sweep.c each/fsm_each_team.c each/fsm_open.c each/ledger_each.c
    each/ledger_book.c each/ledger_merge.c each/ledger_raise.c
    forecast/forecast.c forecast/ledger_forecast.c
    incidents/incident.c incidents/incident_json.c incidents/incident_record.c
    incidents/incident_uncounted.c
    levels/fsm_compatibility.c levels/fsm_level.c levels/fsm_rise.c levels/fsm_team_records.c
    levels/fsm_transition.c
    levels/spec_strip.c
    login/logins.c
    lost/lost_doubt.c lost/lost_gap.c
    mcp/mcp_logins.c mcp/mcp_sessions.c
    months/month_account.c months/month_book.c months/month_close.c months/month_numbers.c months/month_record.c
    months/month_setting.c months/month_subject.c
    people/fsm_person.c people/fsm_scim.c people/fsm_token.c people/offboard.c people/people_alias.c people/people_fold.c
    people/people_identify.c people/people_import.c people/people_learn.c people/people_name.c people/people_record.c
    people/people_rename.c people/people_scim.c people/owner.c people/provenance.c people/ended_secrets.c
    plan/ledger_grant.c plan/ledger_grant_record.c plan/ledger_plan.c plan/ledger_plan_edit.c
    pool/ledger_pool.c pool/pool_record.c pool/fsm_pool.c
    quotas/fsm_memory.c quotas/fsm_quota.c quotas/fsm_quota_room.c quotas/team_since.c
    time/fsm_resource_rewind.c time/fsm_time.c time/ledger_rewind.c
    totals/totals.c totals/totals_block.c totals/totals_record.c totals/totals_sweep.c
    ../usage/budget_history.c ../usage/usage_booked.c ../usage/usage_names.c ../usage/usage_scan.c
  LINKS base base_spec raft_command raft_table q::msgpack)

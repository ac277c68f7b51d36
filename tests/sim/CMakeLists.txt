# The simulator: its own loop, streams, disk and entropy, linked before the libraries that have the
# real ones (README.md); --wrap leads a few functions through it.
add_executable(quorate-sim
  check.c children/children.c children/rolling.c client.c clocks.c contract.c corrections.c crashes.c credit.c db.c disk.c each.c faults.c fleet/fleet.c heap.c hot.c lending.c links.c listener.c loop.c mailbox.c main.c money.c net.c node.c
  operator.c partitions.c plans.c ../unit/raft_state/plan_book.c probes.c progress.c rates.c run.c shares.c sim.c stream.c timer.c users.c wraps.c)
target_link_libraries(quorate-sim PRIVATE q_options node_gov raft_core storage base_net base)
target_link_options(quorate-sim PRIVATE
  -Wl,--wrap=fsm_apply -Wl,--wrap=engine_tune -Wl,--wrap=crypto_random -Wl,--wrap=log_write
  -Wl,--wrap=raft_step -Wl,--wrap=wire_raft -Wl,--wrap=cmd_level_known -Wl,--allow-multiple-definition)
set_target_properties(quorate-sim PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bin)

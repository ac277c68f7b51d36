# Programs that script/bench measures with: built with the tests, and by Q_BENCH in a release.
q_executable(bench_raft SOURCES raft.c load.c LINKS raft_core)
q_executable(bench_raft_uv SOURCES raft_uv.c load.c LINKS base q::raft q::uv)
q_executable(bench_ledger SOURCES ledger.c LINKS node_gov)
q_executable(bench_limits SOURCES limits.c LINKS node_gov)
q_executable(bench_state SOURCES state.c LINKS raft_core)
q_executable(bench_vendor SOURCES vendor.c LINKS base)
q_executable(bench_records SOURCES records.c LINKS node_store)

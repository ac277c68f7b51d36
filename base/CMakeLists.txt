string(TOLOWER ${CMAKE_SYSTEM_NAME} system)
q_library(base
  SOURCES arena.c buf.c chunk_cursor.c chunkq.c clock.c crypto.c encode.c err.c json.c jsonw.c log.c mem.c
          metrics.c money.c rounded.c plant.c pmap.c prompt.c rng.c slice.c sm.c strmap.c textfile.c tz.c
          yaml.c ip/forwarded.c ip/ip.c master_keys.c ip/proxy_url.c nh.c heartbeat.c turn_time.c
          cgroup.c descriptors.c memory_budget.c working_copies.c fileread.c filter_list.c
          cache_fix.c cure.c format.c log_queue.c named_period.c reporting_zone.c csv_guard.c
          reclaim/reclaim.c backoff.c controls.c csv.c csv_reader.c text_decoder.c
          html.c percent.c thread.c bundled/roots.c os/${system}.c
  LINKS q::ssl q::yyjson q::yaml Threads::Threads)

if(Q_PORTABLE)
  add_custom_command(
    OUTPUT bundled_data.c
    COMMAND Python3::Interpreter ${CMAKE_CURRENT_SOURCE_DIR}/bundled/pack.py bundled_data.c ${CMAKE_SYSROOT}
    DEPENDS bundled/pack.py ${CMAKE_SYSROOT}/../packages
    VERBATIM)
  target_sources(base PRIVATE bundled_data.c)
else()
  target_sources(base PRIVATE bundled/none.c)
endif()

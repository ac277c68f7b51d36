q_library(base
  SOURCES arena.c buf.c chunk_cursor.c chunkq.c clock.c crypto.c encode.c err.c json.c jsonw.c log.c mem.c
          metrics.c money.c plant.c pmap.c prompt.c rng.c slice.c sm.c strmap.c textfile.c tz.c
          yaml.c ip/forwarded.c ip/ip.c master_keys.c ip/proxy_url.c nh.c heartbeat.c
          descriptors.c fileread.c log_queue.c
          reclaim/reclaim.c backoff.c csv.c percent.c thread.c
  LINKS q::ssl q::yyjson q::yaml)

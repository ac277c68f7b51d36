q_library(base_http
  SOURCES chunk_cursor.c date.c form.c frames.c gunzip.c h1.c h1_write.c headers.c jsondigest.c jsongaps.c
          jsonscan.c jsonscan_string.c jsonvec.c jsonvec_avx2.c jsonvec_avx512.c jsonvec_neon.c
          sse.c target.c unzstd.c url.c
  LINKS base q::llhttp q::zlib q::zstd)

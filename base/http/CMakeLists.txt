q_library(base_http
  SOURCES date.c form.c frames.c gunzip.c h1.c h1_write.c headers.c sse.c target.c unzstd.c url.c
  LINKS base base_body q::llhttp q::zlib q::zstd)

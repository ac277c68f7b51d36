q_library(base_body
  SOURCES abridge.c data.c edit.c floats.c incoming.c jsongaps.c jsonscan.c jsonscan_skip.c jsonscan_string.c jsonvec.c
          jsonvec_avx2.c jsonvec_avx512.c jsonvec_neon.c document.c memo.c parts.c plain.c read.c search.c tree.c
  LINKS base)
# The vector code passes its parts as pointers to functions, which -Og cannot inline.
if(Q_OPTIMIZE STREQUAL "-Og")
    set_source_files_properties(jsonvec_avx2.c jsonvec_avx512.c jsonvec_neon.c PROPERTIES COMPILE_OPTIONS -O1)
endif()

# Writes TO: the man page SOURCE, with @VERSION@ and, as @HELP@, what `PROGRAM --help` prints.
# A page with @COMMANDS@ gets the roff that `PROGRAM __man` prints.
file(STRINGS ${SOURCE} has_commands REGEX "^@COMMANDS@$")
if(has_commands)
    execute_process(COMMAND ${PROGRAM} __man OUTPUT_VARIABLE COMMANDS OUTPUT_STRIP_TRAILING_WHITESPACE
                    COMMAND_ERROR_IS_FATAL ANY)
endif()
execute_process(COMMAND ${PROGRAM} --help OUTPUT_VARIABLE HELP RESULT_VARIABLE result)
if(NOT result EQUAL 0)
    message(FATAL_ERROR "${PROGRAM} --help ended with ${result}")
endif()
string(REPLACE "\\" "\\e" HELP "${HELP}")
string(REPLACE "-" "\\-" HELP "${HELP}")
string(REGEX REPLACE "\n([.'])" "\n\\\\&\\1" HELP "${HELP}")
configure_file(${SOURCE} ${TO} @ONLY)

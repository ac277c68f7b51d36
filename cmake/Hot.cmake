# Optimizing takes most of a build's time, but requests and leases run less than half of the code. With Q_HOT_ONLY, which
# script/server sets, only the files below get Q_OPTIMIZE, and the others -Og. The hot files of a directory are a unit of their own.
#
# To see whether one is missing, compare with a build that is optimized throughout:
#
#   cmake --preset release -B build/all -DQ_WHOLE=OFF && cmake --build build/all --target quorated
#   QUORATED=build/all/bin/quorated script/gate --save all.json
#   QUORATED=build/bin/quorated script/gate --against all.json --may-grow 5
option(Q_HOT_ONLY "optimize only the code that requests and leases run" OFF)

# Regular expressions for the beginning of a path.
set(Q_HOT
    "base/[^/]*$"
    "base/(body|capacity|http|keys|net|os|reclaim|text|threads)/"
    "node/(admission|pricing)/"
    "node/endpoints/mcp/(edit|handler|relay|route|tools)[.]"
    "node/filters/(compat_detect|guardrails|guardrails_target|item_references|model_names|tool_names)[.]"
    "node/gov/health/"
    "node/gov/lease/(journal|lease|live/|mark|mcells|slot|standing|survey/|worker)"
    "node/gov/permit/permit(_estimate|_headers|_worker)?[.]"
    "node/gov/view/(coverage|keyring|models/view_(names|profile|rates)|view(_accts|_guards|_list|_path|_permits)?)[.]"
    "node/http/"
    "node/llm/(bound|dialect|fields)/"
    "node/llm/provider/(provider|verdict)[.]"
    "node/llm/translate/([^/]*$|anthropic/|core/|fit/|openai/)"
    "node/mcp/[^/]*$"
    "node/pipeline/(attempt|call|request)/"
    "node/policy/guardrails/(clean_cache|detect/detect[a-z_]*|doc|inspect_unseen|text)[.]"
    "node/policy/routing/"
    "node/telemetry/(annotations|misses|parts|recent)/"
    "node/telemetry/store/row[.]"
    "raft/(command|engine|policy|table)/"
    "raft/state/(fsm|fsm_member|ledger|ledger_record|ledger_sync|permit_record|roster|sums)[.]"
    "storage/")

# q_is_cold(VARIABLE PATH): whether the source at PATH, from the project's root, is to be compiled with -Og.
function(q_is_cold variable path)
    set(${variable} ${Q_HOT_ONLY} PARENT_SCOPE)
    foreach(pattern IN LISTS Q_HOT)
        if(path MATCHES "^${pattern}")
            set(${variable} OFF PARENT_SCOPE)
            break()
        endif()
    endforeach()
endfunction()

#include "node/llm/translate/repair/controls.h"

#include "base/body/body.h"
#include "base/check.h"
#include "node/llm/dialect/error_class.h"
#include "node/llm/translate/repair/patch.h"

const char *const controls_paths[] = {"reasoning_effort",
                                      "reasoning",
                                      "thinking",
                                      "enable_thinking",
                                      "thinking_budget",
                                      "generationConfig.thinkingConfig",
                                      "additionalModelRequestFields.thinking",
                                      "additionalModelRequestFields.reasoning_effort",
                                      NULL};

const char *controls_name(enum dialect d)
{
    static const char *const names[DIALECT_N_] = {[DIALECT_OPENAI] = "reasoning_effort",
                                                  [DIALECT_ANTHROPIC] = "thinking",
                                                  [DIALECT_RESPONSES] = "reasoning",
                                                  [DIALECT_GEMINI] = "thinkingConfig"};

    return names[d];
}

bool controls_are_named(struct slice text)
{
    return error_matches(text, SLICE("reasoning")) || error_matches(text, SLICE("thinking"));
}

bool controls_are_off(struct slice settings)
{
    static const struct {
        const char *path, *value;
    } switches[] = {
        {"reasoning_effort", "none"},
        {"reasoning.effort", "none"},
        {"reasoning.enabled", "false"},
        {"thinking.type", "disabled"},
        {"enable_thinking", "false"},
        {"generationConfig.thinkingConfig.thinkingBudget", "0"},
        {"additionalModelRequestFields.thinking.type", "disabled"},
        {"additionalModelRequestFields.reasoning_effort", "none"},
    };
    bool is_off = false;

    for (size_t i = 0; i < ARRAY_LEN(switches); i++) {
        const struct slice json = patch_get(settings, switches[i].path);
        const struct slice off = slice_str(switches[i].value);
        if (json.n > 0 && !slice_eq(json, off) && !body_is(body_of_text(json), off)) {
            return false;
        }
        is_off = is_off || json.n > 0;
    }
    /* Claude can reject the switch beside a high effort, and accept it alone. */
    return is_off && patch_get(settings, "output_config.effort").n == 0 &&
           patch_get(settings, "outputConfig.effort").n == 0;
}

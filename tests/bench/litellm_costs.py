"""A callback for LiteLLM's proxy that appends the cost of each call to a file, in place of the spend logs in its database."""
from typing import Any

from litellm.integrations.custom_logger import CustomLogger


class Costs(CustomLogger):
    async def async_log_success_event(self, kwargs: dict[str, Any], response_obj: object, start_time: object,
                                      end_time: object) -> None:
        write(kwargs["standard_logging_object"])

    async_log_failure_event = async_log_success_event


def write(call: dict[str, Any]) -> None:
    with open("costs.tsv", "a", encoding="utf-8") as f:
        f.write(f"{call['model_group']}\t{call['response_cost'] or 0}\n")


costs = Costs()

"""Runs a framework's tool loop, structured output and stream with its defaults, and prints a line for each.

Usage: framework_defaults.py FRAMEWORK CLIENT:MODEL...
"""

import asyncio
import sys
import traceback
from collections.abc import Callable
from importlib import import_module as load
from typing import Any, Literal

from pydantic import BaseModel, Field


class Person(BaseModel):
    age: int = Field(ge=18)


class City(BaseModel):
    """A city."""

    name: str = Field(min_length=1, description="Its English name")
    size: Literal["small", "large"]
    districts: list[str]
    mayor: Person | None = None


def weather(city: str) -> str:
    """Return the weather in a city."""
    return f"Drizzle in {city}"


LOOP, EXTRACT, GREET = "Look up the weather.", "Describe the capital.", "Greet me."
PARIS = City(name="Paris", size="large", districts=["Louvre"], mayor=Person(age=50))
EXPECTED = {"loop": "It drizzles.", "structured": PARIS, "stream": "Hello from the model.", "loop with structure": PARIS,
            "structured stream": PARIS}
Checks = dict[str, Callable[[], Any]]
wait = asyncio.new_event_loop().run_until_complete


def user(text: str) -> list[dict[str, str]]:
    return [{"role": "user", "content": text}]


def instructor(client: str, model: str) -> Checks:
    """Instructor runs no tools. Its loop asks again after a validation error."""
    llm = load("instructor").from_provider(f"{client}/{model}")

    def plain(result: BaseModel) -> City:
        return City(**result.model_dump())

    return {
        "structured": lambda: plain(llm.create(response_model=City, messages=user(EXTRACT))),
        "loop with structure": lambda: plain(llm.create(response_model=City, messages=user("Err once."))),
        "structured stream": lambda: plain(list(llm.create_partial(response_model=City, messages=user(EXTRACT)))[-1]),
    }


def llamaindex(client: str, model: str) -> Checks:
    """Its Anthropic client, in version 0.12.3, cannot build a message with Anthropic's current SDK."""
    module, name = {"openai": ("openai", "OpenAI"), "google": ("google_genai", "GoogleGenAI")}[client]
    llm = getattr(load(f"llama_index.llms.{module}"), name)(model=model)
    prompt = load("llama_index.core").PromptTemplate(EXTRACT)

    async def loop() -> str:
        return str(await load("llama_index.core.agent.workflow").FunctionAgent(tools=[weather], llm=llm).run(LOOP))

    return {
        "loop": lambda: wait(loop()),
        "structured": lambda: llm.structured_predict(City, prompt),
        "stream": lambda: "".join(piece.delta or "" for piece in llm.stream_complete(GREET)),
    }


def agno(client: str, model: str) -> Checks:
    def run(task: str, **options: Any) -> Any:
        return load("agno.agent").Agent(model=f"{client}:{model}", **options).run(task)

    return {
        "loop": lambda: run(LOOP, tools=[weather]).content,
        "structured": lambda: run(EXTRACT, output_schema=City).content,
        "stream": lambda: "".join(event.content or "" for event in run(GREET, stream=True)),
    }


def adk(client: str, model: str) -> Checks:
    module, name = {"openai": ("integrations.openai", "OpenAILlm"), "anthropic": ("models.anthropic_llm", "AnthropicLlm"),
                    "google": ("models", "Gemini")}[client]
    config = load("google.adk.agents.run_config")

    def run(task: str, mode: str = "NONE", **options: Any) -> str:
        agent = load("google.adk").Agent(name="guide", model=getattr(load(f"google.adk.{module}"), name)(model=model), **options)
        runner = load("google.adk.runners").InMemoryRunner(agent=agent)
        events = wait(runner.run_debug(task, quiet=True, run_config=config.RunConfig(streaming_mode=config.StreamingMode[mode])))
        return "".join(part.text or "" for part in events[-1].content.parts if not part.thought)

    return {
        "loop": lambda: run(LOOP, tools=[weather]),
        "structured": lambda: City.model_validate_json(run(EXTRACT, output_schema=City)),
        "stream": lambda: run(GREET, "SSE"),
    }


def pydantic_ai(client: str, model: str) -> Checks:
    def agent(**options: Any) -> Any:
        return load("pydantic_ai").Agent(f"{client}:{model}", **options)

    async def stream() -> str:
        async with agent().run_stream(GREET) as response:
            return "".join([piece async for piece in response.stream_text(delta=True)])

    return {
        "loop": lambda: wait(agent(tools=[weather]).run(LOOP)).output,
        "structured": lambda: wait(agent(output_type=City).run(EXTRACT)).output,
        "loop with structure": lambda: wait(agent(tools=[weather], output_type=City).run(LOOP)).output,
        "stream": lambda: wait(stream()),
    }


def langchain(client: str, model: str) -> Checks:
    llm = load("langchain.chat_models").init_chat_model(model, model_provider=client.replace("google", "google_genai"))

    def run(**options: Any) -> Any:
        return load("langchain.agents").create_agent(llm, [weather], **options).invoke({"messages": user(LOOP)})

    return {
        "loop": lambda: run()["messages"][-1].text,
        "structured": lambda: llm.with_structured_output(City).invoke(EXTRACT),
        "loop with structure": lambda: run(response_format=City)["structured_response"],
        "stream": lambda: "".join(piece.text for piece in llm.stream(GREET)),
    }


def attempt(action: Callable[..., Any], *arguments: str) -> Any:
    try:
        return action(*arguments)
    except Exception:
        return traceback.format_exc(-2)[-900:]


def main() -> None:
    for cell in sys.argv[2:]:
        checks = attempt(globals()[sys.argv[1]], *cell.split(":"))
        if isinstance(checks, str):
            print(f"FAILED {cell}: {checks!r}")
            continue
        for name, check in checks.items():
            got = attempt(check)
            print(f"PASSED {cell} {name}" if got == EXPECTED[name] else f"FAILED {cell} {name}: {got!r}", flush=True)


main()

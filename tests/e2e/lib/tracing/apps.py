"""Small applications that ask a question, run a tool and get an answer, each traced by another SDK."""
import json
import sys
from typing import Any

MODEL = "p/gpt-4o"
QUESTION = "Wie ist das Wetter in Köln?"
TOOL = {"type": "function", "function": {"name": "weather", "description": "Looks up the weather.",
                                         "parameters": {"type": "object", "properties": {"city": {"type": "string"}}}}}


def with_openai() -> str:
    import openai

    client = openai.OpenAI()
    messages: list[Any] = [{"role": "system", "content": "Be brief."}, {"role": "user", "content": QUESTION}]
    first = client.chat.completions.create(model=MODEL, messages=messages, tools=[TOOL], temperature=0.25).choices[0].message
    messages += [json.loads(first.model_dump_json(exclude_none=True)),
                 {"role": "tool", "tool_call_id": first.tool_calls[0].id, "content": "sunny"}]
    second = client.chat.completions.create(model=MODEL, messages=messages, tools=[TOOL], temperature=0.25)
    return str(second.choices[0].message.content)


def with_langchain(callbacks: list[Any]) -> None:
    from langchain.agents import create_agent
    from langchain_openai import ChatOpenAI

    def weather(city: str) -> str:
        """Looks up the weather."""
        return "sunny"

    agent = create_agent(ChatOpenAI(model=MODEL, temperature=0.25), tools=[weather], system_prompt="Be brief.")
    agent.invoke({"messages": [("user", QUESTION)]}, config={"callbacks": callbacks})


def langfuse_openai() -> None:
    import langfuse.openai

    langfuse.observe(name="ask")(lambda question: with_openai())(QUESTION)
    langfuse.get_client().flush()


def langfuse_langchain() -> None:
    from langfuse import get_client
    from langfuse.langchain import CallbackHandler

    with_langchain([CallbackHandler()])
    get_client().flush()


def phoenix_langchain() -> None:
    from openinference.instrumentation.langchain import LangChainInstrumentor
    from phoenix.otel import register

    LangChainInstrumentor().instrument(tracer_provider=register(protocol="http/protobuf", verbose=False))
    with_langchain([])


def phoenix_openai() -> None:
    from openinference.instrumentation.openai import OpenAIInstrumentor
    from phoenix.otel import register

    provider = register(protocol="http/protobuf", verbose=False)
    OpenAIInstrumentor().instrument(tracer_provider=provider)
    with provider.get_tracer("app").start_as_current_span("ask"):
        with_openai()


def traceloop() -> None:
    from traceloop.sdk import Traceloop
    from traceloop.sdk.decorators import workflow

    Traceloop.init(app_name="app", disable_batch=True, telemetry_enabled=False)
    workflow(name="ask")(lambda question: with_openai())(QUESTION)


def opentelemetry() -> None:
    from opentelemetry import trace
    from opentelemetry.exporter.otlp.proto.http._log_exporter import OTLPLogExporter
    from opentelemetry.exporter.otlp.proto.http.trace_exporter import OTLPSpanExporter
    from opentelemetry.instrumentation.openai_v2 import OpenAIInstrumentor
    from opentelemetry.sdk._logs import LoggerProvider
    from opentelemetry.sdk._logs.export import SimpleLogRecordProcessor
    from opentelemetry.sdk.trace import TracerProvider
    from opentelemetry.sdk.trace.export import SimpleSpanProcessor

    tracers, loggers = TracerProvider(), LoggerProvider()
    tracers.add_span_processor(SimpleSpanProcessor(OTLPSpanExporter()))
    loggers.add_log_record_processor(SimpleLogRecordProcessor(OTLPLogExporter()))
    trace.set_tracer_provider(tracers)
    OpenAIInstrumentor().instrument(tracer_provider=tracers, logger_provider=loggers)
    with trace.get_tracer("app").start_as_current_span("ask"):
        with_openai()


globals()[sys.argv[1]]()

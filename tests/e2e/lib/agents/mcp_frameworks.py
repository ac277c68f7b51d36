"""An agent with the tools of one MCP URL, and default time limits. Usage: mcp_frameworks.py FRAMEWORK URL MODEL TASK"""

import asyncio
import importlib
import os
import sys

HEADERS = {"Authorization": f"Bearer {os.environ['OPENAI_API_KEY']}"}


async def agents(url: str, model: str, task: str) -> str:
    sdk = importlib.import_module("agents")
    async with importlib.import_module("agents.mcp").MCPServerStreamableHttp({"url": url, "headers": HEADERS}) as server:
        return (await sdk.Runner.run(sdk.Agent(name="worker", model=model, mcp_servers=[server]), task)).final_output


async def langchain(url: str, model: str, task: str) -> str:
    servers = {"gateway": {"transport": "streamable_http", "url": url, "headers": HEADERS}}
    tools = await importlib.import_module("langchain_mcp_adapters.client").MultiServerMCPClient(servers).get_tools()
    chat = importlib.import_module("langchain_openai").ChatOpenAI(model=model)
    graph = importlib.import_module("langgraph.prebuilt").create_react_agent(chat, tools)
    return (await graph.ainvoke({"messages": [("user", task)]}))["messages"][-1].content


async def pydantic(url: str, model: str, task: str) -> str:
    toolset = importlib.import_module("pydantic_ai.mcp").MCPToolset(url, headers=HEADERS)
    return (await importlib.import_module("pydantic_ai").Agent(f"openai:{model}", toolsets=[toolset]).run(task)).output


if __name__ == "__main__":
    # Each framework takes seconds to import, so only the chosen one is.
    framework = {"agents": agents, "langchain": langchain, "pydantic": pydantic}[sys.argv[1]]
    print(asyncio.run(framework(*sys.argv[2:])))

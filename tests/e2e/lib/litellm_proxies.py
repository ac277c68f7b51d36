"""Serves one LiteLLM proxy for each argument PORT=CONFIG. They are forked, because importing LiteLLM takes long."""

import importlib
import os
import sys


def replace_google_sign_in() -> None:
    """Gives Vertex AI a fixed token, so that LiteLLM needs neither Google's SDK nor its token service."""
    base = importlib.import_module("litellm.llms.vertex_ai.vertex_llm_base").VertexBase

    def token(_self: object, credentials: object, project_id: str | None, **_more: object) -> tuple[str, str | None]:
        return ("an-example-credential" if credentials else "", project_id)

    async def awaited(self: object, credentials: object, project_id: str | None, **more: object) -> tuple[str, str | None]:
        return token(self, credentials, project_id, **more)

    base.get_access_token, base.get_access_token_async = token, awaited


def main() -> None:
    """Starts the proxies, and waits for them."""
    proxy = importlib.import_module("litellm.proxy.proxy_server")
    replace_google_sign_in()
    uvicorn = importlib.import_module("uvicorn")
    for argument in sys.argv[1:]:
        port, os.environ["CONFIG_FILE_PATH"] = argument.split("=", 1)
        if os.fork() == 0:
            uvicorn.run(proxy.app, host="127.0.0.1", port=int(port), log_level="warning")
            return
    for _ in sys.argv[1:]:
        os.wait()


if __name__ == "__main__":
    main()

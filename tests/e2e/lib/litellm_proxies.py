"""Serves one LiteLLM proxy for each argument PORT=CONFIG. They are forked, because importing LiteLLM takes long."""

import importlib
import os
import sys


def main() -> None:
    """Starts the proxies, and waits for them."""
    proxy = importlib.import_module("litellm.proxy.proxy_server")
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

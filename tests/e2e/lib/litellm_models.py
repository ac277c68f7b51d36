"""Manages a model with LiteLLM's own client, and validates the responses against LiteLLM's types.

Usage: litellm_models.py MASTER_KEY API_BASE URL URL URL
"""

import sys

from litellm.proxy._types import LiteLLM_ProxyModelTable
from litellm.proxy.client import Client
from litellm.proxy.client.exceptions import NotFoundError
from litellm.types.router import Deployment

first, second, third = (Client(base_url=url, api_key=sys.argv[1]).models for url in sys.argv[3:])
params = {"model": "openai/gpt-4o", "api_base": sys.argv[2], "api_key": "secret-sdk"}
model_id = LiteLLM_ProxyModelTable(**first.new("by-sdk", params, {"description": "first"})).model_id
assert "by-sdk" in [model["id"] for model in second.list()]
assert model_id in [Deployment(**entry).model_info.id for entry in third.info()]
assert LiteLLM_ProxyModelTable(**second.update(model_id, {"rpm": 7})).litellm_params["rpm"] == 7
assert third.get(model_name="by-sdk")["model_info"]["description"] == "first"
assert first.get(model_id=model_id)["litellm_params"]["rpm"] == 7
assert "deleted successfully" in third.delete(model_id)["message"]
try:
    first.delete(model_id)
except NotFoundError:
    sys.exit(0)
sys.exit("The model was deleted twice.")

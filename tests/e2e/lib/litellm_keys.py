"""Manages a key with LiteLLM's own client, and validates the responses against LiteLLM's types.

Usage: litellm_keys.py TOKEN URL URL URL
"""

import sys

from litellm.proxy._types import GenerateKeyResponse, KeyListResponseObject, LiteLLM_VerificationToken
from litellm.proxy.client import Client
from pydantic import TypeAdapter

first, second, third = (Client(base_url=url, api_key=sys.argv[1]).keys for url in sys.argv[2:])
made = first.generate(models=["chat"], aliases={}, spend=0.25, duration="24h", key_alias="by sdk", config={})
key = made["key"]
assert GenerateKeyResponse(**made).expires is not None
assert LiteLLM_VerificationToken(**second.info(key)["info"]).spend == 0.25
assert LiteLLM_VerificationToken(**third.update(key, spend=0.0, user_id="bob")).user_id == "bob"
for is_full in (False, True):
    page = first.list(page=1, size=5, key_alias="by sdk", return_full_object=is_full, include_team_keys=True)
    assert len(TypeAdapter(KeyListResponseObject).validate_python(page)["keys"]) == 1
assert second.delete(keys=[key]) == {"deleted_keys": [key]}
assert third.list(user_id="bob")["keys"] == []

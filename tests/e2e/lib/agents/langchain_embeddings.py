"""Embeds a text with LangChain's defaults and then with strings, and prints each outcome."""

import os
import sys
import sysconfig

import openai
from langchain_openai import OpenAIEmbeddings

# tiktoken would download its vocabulary, of which LlamaIndex has a copy.
os.environ["TIKTOKEN_CACHE_DIR"] = f"{sysconfig.get_path('purelib')}/llama_index/core/_static/tiktoken_cache"

for client in (OpenAIEmbeddings(), OpenAIEmbeddings(check_embedding_ctx_length=False)):
    try:
        print(len(client.embed_documents([sys.argv[1]])), "embedded")
    except openai.PermissionDeniedError as error:
        print(error.message)

"""Downloads SmolLM2-135M-Instruct (Hugging Face TB, Apache-2.0) and writes it in llama.cpp's GGUF format.

Usage: llama_model.py OUTPUT. Exits with 77 if the model cannot be downloaded.
llama.cpp's own converter needs PyTorch, which is far larger than this model.
"""

import json
import struct
import sys
from pathlib import Path

import gguf
import numpy
from huggingface_hub import snapshot_download

MODEL = "HuggingFaceTB/SmolLM2-135M-Instruct"
FILES = ["config.json", "tokenizer.json", "tokenizer_config.json", "model.safetensors"]


def read_tensors(path):
    data = path.read_bytes()
    start = 8 + struct.unpack_from("<Q", data)[0]
    for name, info in json.loads(data[8:start]).items():
        if name == "__metadata__":
            continue
        assert info["dtype"] == "BF16", info
        first, end = info["data_offsets"]
        halves = numpy.frombuffer(data, "<u2", (end - first) // 2, start + first)
        yield name, (halves.astype("<u4") << 16).view("<f4").reshape(info["shape"])


def interleave(weights, heads):
    """llama.cpp rotates adjacent pairs of a head's dimensions, and Transformers rotates its two halves."""
    return weights.reshape(heads, 2, -1, weights.shape[1]).swapaxes(1, 2).reshape(weights.shape)


def add_tokenizer(writer, home, config):
    tokenizer = json.loads((home / "tokenizer.json").read_text())
    vocabulary = tokenizer["model"]["vocab"]
    special = {token["content"] for token in tokenizer["added_tokens"]}
    tokens = sorted(vocabulary, key=vocabulary.get)
    writer.add_tokenizer_model("gpt2")
    writer.add_tokenizer_pre("smollm")
    writer.add_token_list(tokens)
    writer.add_token_types([gguf.TokenType.CONTROL if t in special else gguf.TokenType.NORMAL for t in tokens])
    writer.add_token_merges([m if isinstance(m, str) else " ".join(m) for m in tokenizer["model"]["merges"]])
    writer.add_bos_token_id(config["bos_token_id"])
    writer.add_eos_token_id(config["eos_token_id"])
    writer.add_add_bos_token(False)
    writer.add_chat_template(json.loads((home / "tokenizer_config.json").read_text())["chat_template"])


def convert(home, output):
    config = json.loads((home / "config.json").read_text())
    heads, shared_heads = config["num_attention_heads"], config["num_key_value_heads"]
    writer = gguf.GGUFWriter(output, "llama")
    writer.add_block_count(config["num_hidden_layers"])
    writer.add_context_length(config["max_position_embeddings"])
    writer.add_embedding_length(config["hidden_size"])
    writer.add_feed_forward_length(config["intermediate_size"])
    writer.add_head_count(heads)
    writer.add_head_count_kv(shared_heads)
    writer.add_layer_norm_rms_eps(config["rms_norm_eps"])
    writer.add_rope_freq_base(config["rope_theta"])
    add_tokenizer(writer, home, config)
    names = gguf.get_tensor_name_map(gguf.MODEL_ARCH.LLAMA, config["num_hidden_layers"])
    for name, stored in read_tensors(home / "model.safetensors"):
        is_rotated = "q_proj" in name or "k_proj" in name
        weights = interleave(stored, heads if "q_proj" in name else shared_heads) if is_rotated else stored
        kind = gguf.GGMLQuantizationType.F32 if weights.ndim == 1 else gguf.GGMLQuantizationType.Q8_0
        writer.add_tensor(names.get_name(name, try_suffixes=[".weight"]), gguf.quantize(weights, kind), raw_dtype=kind)
    writer.write_header_to_file()
    writer.write_kv_data_to_file()
    writer.write_tensors_to_file()
    writer.close()


def main():
    output = Path(sys.argv[1])
    if output.exists():
        return 0
    try:
        home = Path(snapshot_download(MODEL, allow_patterns=FILES, local_dir=output.parent / "download"))
    except OSError as error:
        print(f"SKIP cannot download {MODEL}: {error}")
        return 77
    partial = output.with_suffix(".part")
    convert(home, partial)
    partial.rename(output)
    return 0


if __name__ == "__main__":
    sys.exit(main())

"""The product writes JSON with jsonw, which escapes every value, and never by joining pieces of text."""
import json
import re
from collections.abc import Iterator

from bodies import syntax_lines
from problem import Problem
from source import Source

RULE = "json-text"
HOMES = ("base/jsonw.c", "base/body/")

# Adjacent string literals, and the macros between them, make one text.
LITERAL = re.compile(r'" *"(?:(?:\s|\\\n|[A-Z]\w*(?:\([\w ]*\))?)*" *")*')
CONVERSION = re.compile(r"%[-+ #0-9.*]*(?:hh|h|ll|l|z|j)?[sdiuxXcfg]")
MEMBER = re.compile(
    r"^(?:(?:event: [\w.%*]+\n)?data: )?"
    r'(?:[\s{}\[\],:"]|%[.*a-z]+)*?'  # Prose that quotes JSON starts with a word instead.
    r'(?:"[\w.$/@%*-]+" ?:|[{\[]")'  # A key, or the start of a first key or string.
)
PUNCTUATION = re.compile(r'^(?:[\[\]{},:"\n]|null|%[.*a-z]+)+$')
APPENDS = re.compile(r"printf$|^buf_add|^chunkq_add|^arena_join$|^slice_put$")
BRACKET = re.compile(r"'[][{}]'")
WRAPPERS = {"SLICE", "slice_str", ""}


def literals(source: Source) -> Iterator[tuple[int, str]]:
    """Yields the offset and the value of each text. A macro within it counts as a 0."""
    raw = "\n".join(source.lines)
    for match in LITERAL.finditer(source.code):
        value, end = "", match.start()
        for part in re.finditer(r'" *"', match.group(0)):
            start = match.start() + part.start()
            value += "0" if source.code[end:start].strip(" \n\\") else ""
            end = match.start() + part.end()
            value += re.sub(r"\\(.)", lambda m: {"n": "\n", "t": "\t"}.get(m.group(1), m.group(1)), raw[start + 1 : end - 1])
        yield match.start(), value


def enclosing_call(code: str, at: int) -> str:
    """Returns the function whose argument is at the offset `at`, or "" if there is none."""
    depth = 0
    for i in range(at - 1, -1, -1):
        if code[i] == ";":
            break
        depth += {")": 1, "(": -1}.get(code[i], 0)
        if depth < 0:
            name = re.search(r"\w*$", code[max(0, i - 80) : i])
            if name and name.group(0) not in WRAPPERS:
                return name.group(0)
            depth = 0
    return ""


def is_whole(text: str) -> bool:
    """Whether the text is a JSON document, or events that each hold one."""
    try:
        for document in re.findall(r"^data: (?!\[DONE\])(.*)", text, re.M) or [text]:
            json.loads(document)
    except ValueError:
        return False
    return True


def is_piece(text: str, call: str) -> bool:
    if is_whole(text) and not (call.endswith("printf") and CONVERSION.search(text)):
        return False
    if MEMBER.search(text):
        return True
    if not APPENDS.search(call) or not PUNCTUATION.search(text):
        return False
    # Square brackets also enclose IPv6 addresses and indexes, and prose also has quotes.
    return bool(re.search(r"[{}]", text)) or text.strip(",\n") in ("[", "]", "[%.*s]")


def check(source: Source) -> Iterator[Problem]:
    if source.path.startswith(HOMES):
        return
    raw = "\n".join(source.lines)
    texts = [(at, text) for at, text in literals(source) if re.search(r'[][{}"]', text)]
    texts += [(m.start(), m.group(0)[1]) for m in BRACKET.finditer(raw) if source.code[m.start()] == "'"]
    pieces = {source.code.count("\n", 0, at) + 1 for at, text in texts if is_piece(text, enclosing_call(source.code, at))}
    if pieces:
        pieces -= set(syntax_lines(source))  # The rule json-search reports those.
    for line in sorted(pieces):
        yield Problem(source.path, line, RULE, "this is a piece of JSON; write the value with jsonw (base/jsonw.h)")

"""JSON is read through base/body: its private headers stay inside it, and no other code searches for JSON syntax."""
import re
from collections.abc import Iterator

from problem import Problem
from source import Source

MODULE = "base/body/"
PUBLIC = {"body.h", "bulk.h", "data.h", "document.h", "floats.h", "memo.h", "plain.h", "tree.h"}
# The validating scanner creates bodies. Only the dialects' request scanner feeds it.
SCANNER = "jsonscan.h"
SCANNER_USERS = ("node/llm/dialect/", "node/llm/fields/")
# These implement JSON itself.
CODECS = {"base/json.c", "base/jsonw.c"}

SEARCH = re.compile(r"\b(?:slice_(?:search|starts|ends|eq|ieq)|memmem|strstr|strn?cmp|memcmp)\s*\(")
STRING = re.compile(r'"(?:\\.|[^"\\\n])*"')
# A quote, the start of an object with more than a brace, an empty container, or a JSON escape.
SYNTAX = re.compile(r'\\"|^"(?:\{\}|\[\]|\\\\u[0-9a-fA-F]*)"$')
QUOTED_NAME = re.compile(r'^"\\"[\w.$]+(?:\\":?)?"$')
QUOTE_TEST = re.compile(r"""[=!]=\s*'"'|'"'\s*[=!]=|case\s+'"'|(?:slice_find|memr?chr|strr?chr)\s*\([^;]*'"'""")
PRIVATE_MEMBER = re.compile(r"(?:\.|->)(?:p|here|at|end|chunks?|index|draft|copied|rest|member|cursor|string_at)_\b")


def is_public(header: str) -> bool:
    return header.removeprefix(MODULE) in PUBLIC


def check(source: Source) -> Iterator[Problem]:
    """@source is product code."""
    yield from check_includes(source)
    if source.path.startswith(MODULE) or source.path in CODECS:
        return
    for number, line in enumerate(source.code_lines, 1):
        if PRIVATE_MEMBER.search(line):
            yield Problem(source.path, number, "body-private", "this member is private to base/body: use its functions")
    for number in sorted(set(syntax_lines(source))):
        advice = "do not look for JSON syntax in bytes: use body_get(), body_find() or body_may_have() of base/body/body.h"
        yield Problem(source.path, number, "json-search", advice)


def check_includes(source: Source) -> Iterator[Problem]:
    exports = is_public(source.path) or source.path == MODULE + SCANNER
    if source.path.startswith(MODULE) and not exports:
        return
    for line, quoted, path in source.includes():
        may_scan = source.path.startswith(SCANNER_USERS) and (source.path.endswith(".c") or source.stem == "scan")
        reexports = path == "node/llm/dialect/scan.h" and not may_scan
        is_private = path.startswith(MODULE) and not is_public(path) and not (path == MODULE + SCANNER and may_scan)
        if quoted and (is_private or reexports):
            yield Problem(source.path, line, "body-private", f"{path} is private: use base/body/body.h")


def syntax_lines(source: Source) -> Iterator[int]:
    """Source.code has the same offsets as the text, with comments and the insides of literals blanked."""
    text, code = "\n".join(source.lines), source.code

    def line_of(at: int) -> int:
        return code.count("\n", 0, at) + 1

    for call in SEARCH.finditer(code):
        for literal in STRING.finditer(code, call.end(), closing(code, call.end())):
            if SYNTAX.search(text[literal.start():literal.end()]):
                yield line_of(literal.start())
    if SEARCH.search(code):  # A needle may also come from a table or a variable.
        for literal in STRING.finditer(code):
            statement = code[code.rfind(";", 0, literal.start()) + 1:literal.start()]
            is_name = QUOTED_NAME.match(text[literal.start():literal.end()])
            if is_name and not re.search(r"\b(?:buf_add|jsonw_|body_edit_)", statement):
                yield line_of(literal.start())
    for test in QUOTE_TEST.finditer(text):
        if code[test.start()] == text[test.start()]:
            yield line_of(test.end() - 1)


def closing(code: str, at: int) -> int:
    depth = 1
    for mark in re.compile(r"[()]").finditer(code, at):
        depth += 1 if mark.group() == "(" else -1
        if depth == 0:
            return mark.start()
    return len(code)

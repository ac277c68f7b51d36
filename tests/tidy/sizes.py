"""A function fits a screen, a file a sitting, a line a window, a folder a look."""
from collections import Counter

from problem import Problem

FILE_LINES_MAX = 600
FUNCTION_LINES_MAX = 70
LINE_COLUMNS_MAX = 100
FOLDER_FILES_MAX = 60


# These rules are printed as advice and never fail: a hard limit leads to cuts at arbitrary places.
ADVICE = {"file-size", "function-size"}


def check(source):
    n = len(source.lines)
    if n > FILE_LINES_MAX:
        advice = f"{n} lines: check that the file still has one job"
        yield Problem(source.path, n, "file-size", advice)
    for number, line in enumerate(source.lines, 1):
        columns = len(line.expandtabs(4))
        if columns > LINE_COLUMNS_MAX:
            advice = f"{columns} columns, at most {LINE_COLUMNS_MAX}: run script/format, or wrap it"
            yield Problem(source.path, number, "line-length", advice)
    for f in source.functions:
        n = f.end_line - f.line + 1
        if n > FUNCTION_LINES_MAX:
            advice = f"{f.name}() has {n} lines: check that it still does one thing"
            yield Problem(source.path, f.line, "function-size", advice)


def check_folders(sources):
    for folder, n in Counter(s.directory for s in sources).items():
        if n > FOLDER_FILES_MAX:
            advice = f"{n} files, at most {FOLDER_FILES_MAX}: give a subject its own folder (layers.txt)"
            yield Problem(folder, 1, "folder-size", advice)

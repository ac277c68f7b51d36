"""Renders the output of `perf script -F comm,ip,sym` as an SVG flame graph."""
from html import escape
from zlib import crc32

WIDTH, LINE = 1400, 17


class Box:
    """A node of the call tree: one function under a particular chain of callers."""

    def __init__(self) -> None:
        self.samples = 0
        self.below: dict[str, Box] = {}

    def add(self, stack: list[str]) -> None:
        box = self
        box.samples += 1
        for name in stack:
            box = box.below.setdefault(name, Box())
            box.samples += 1

    def depth(self) -> int:
        return 1 + max((b.depth() for b in self.below.values()), default=0)


def read_stacks(text: str) -> Box:
    """Builds the call tree. Each sample is a thread name, its frames from innermost to outermost, and a blank line."""
    root = Box()
    for sample in text.split("\n\n"):
        thread, *frames = sample.strip("\n").split("\n")
        if thread.strip():
            root.add([thread.strip(), *(" ".join(f.split()[1:]) for f in reversed(frames))])
    return root


def draw(box: Box, name: str, x: float, y: int, scale: float, out: list[str]) -> None:
    width = box.samples * scale
    if width < 0.3:
        return
    color = crc32(name.encode())  # A function has the same colour in every graph.
    red, green = 205 + color % 50, 80 + color // 50 % 130
    text = escape(name[:int(width / 7)]) if width > 25 else ""
    out.append(f'<g><title>{escape(name)}: {box.samples} samples, {box.samples * scale * 100 / WIDTH:.1f} %</title>'
               f'<rect x="{x:.1f}" y="{y}" width="{width:.1f}" height="{LINE - 1}" fill="rgb({red},{green},60)"/>'
               f'<text x="{x + 3:.1f}" y="{y + 12}">{text}</text></g>')
    for below, b in sorted(box.below.items()):
        draw(b, below, x, y - LINE, scale, out)
        x += b.samples * scale


def flame_graph(stacks: str, title: str) -> str:
    root = read_stacks(stacks)
    height = (root.depth() + 1) * LINE
    out = [f'<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{height}" font-family="monospace" font-size="11">']
    draw(root, title, 0, height - LINE, WIDTH / max(1, root.samples), out)
    return "\n".join([*out, "</svg>", ""])

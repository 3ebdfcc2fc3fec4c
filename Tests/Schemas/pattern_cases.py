"""Seeded regular expressions, and what Node's and Python's engines make of them."""

import json
import re
import subprocess
from pathlib import Path

import playwright

ALPHABET = "aabAB1_ -\nжЖé注😀"
CLASSES = [r"\d", r"\D", r"\w", r"\W", r"\s", r"\S"]
PROPERTIES = ["L", "Lu", "Ll", "N", "P", "C", "Letter", "Script=Cyrillic", "sc=Han", "Alphabetic", "White_Space", "Emoji", "ASCII"]
# It tries each code point itself, because V8 can also start a search within a surrogate pair.
NODE = """
const cases = JSON.parse(require("fs").readFileSync(0, "utf8"));
console.log(JSON.stringify(cases.map(([flags, body, texts]) =>
  texts.map((text) => new RegExp(`[^]*?(?:${body})`, flags + "uy").test(text)))));
"""


def body(rng, engine, depth=0):
    """Python has no properties, and only lookbehind of a fixed width."""

    def member():
        if engine == "node" and rng.random() < 0.25:
            return rf"\{rng.choice('pP')}{{{rng.choice(PROPERTIES)}}}"
        return rng.choice([*CLASSES, *"abAB1_ 注😀", r"\n", r"\x61", *("жÉ" if engine == "node" else "")])

    def single():
        members = "".join(rng.choice([member(), member(), "a-z", "0-B"]) for _ in range(rng.randint(1, 3)))
        return rng.choice([member(), member(), ".", f"[{members}]", f"[^{members}]"])

    def term():
        kind = rng.randrange(10 if depth < 2 else 7)
        if kind == 0:
            return rng.choice(["^", "$", r"\b", r"\B"])
        if kind >= 8:
            opening = rng.choice(["=", "!", "<=", "<!"])
            return f"(?{opening}{single() if engine == 'python' and '<' in opening else body(rng, engine, depth + 1)})"
        opening = rng.choice(["", "?:", *(["?i:", "?-i:", "?s:"] if engine == "python" else [])])
        atom = f"({opening}{body(rng, engine, depth + 1)})" if kind == 7 else single()
        return atom + rng.choice([*[""] * 6, "*", "+", "?", "+?", "{2}", "{1,2}", "{2,}"])

    return "|".join("".join(term() for _ in range(rng.randint(1, 3))) for _ in range(rng.choice([1, 1, 2])))


def verdicts(rng, engine, count):
    """Pairs of a pattern and, by text, whether it occurs."""

    def text():
        drawn = "".join(rng.choices(ALPHABET, k=rng.randrange(7)))
        # In Python, $ also matches before a last line break, and \B never in an empty text.
        return drawn if engine == "node" else drawn.rstrip("\n") or "a"

    cases = [(rng.choice(["", "", "i", "m", "s", "ims"]), body(rng, engine), [text() for _ in range(20)]) for _ in range(count)]
    patterns = [f"(?{flags})" * bool(flags) + rest for flags, rest, _ in cases]
    if engine == "node":
        node = Path(playwright.__file__).with_name("driver") / "node"
        found = json.loads(subprocess.run([node, "-e", NODE], input=json.dumps(cases), capture_output=True, text=True, check=True).stdout)
    else:
        found = [[bool(re.search(pattern, each, re.ASCII)) for each in case[2]] for pattern, case in zip(patterns, cases, strict=True)]
    return [(pattern, dict(zip(case[2], row, strict=True))) for pattern, case, row in zip(patterns, cases, found, strict=True)]

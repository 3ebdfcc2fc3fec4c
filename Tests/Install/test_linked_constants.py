"""Swift names an array literal after its function and a counter. If two targets specialize one generic function and inline differently,
they give that name to different arrays, and the linker keeps one of them."""

import re
import shlex
import struct
import subprocess
from collections import defaultdict, namedtuple
from pathlib import Path

import pytest

from Harness.apus_process import BINARY

WEAK_LITERAL = re.compile(r"^(.+): (\$s\S+Tv\d*_?r?) V ", re.MULTILINE)
Section = namedtuple("Section", "kind offset size link info")
SYMBOL_TABLE, RELOCATIONS, ZEROS = 2, 4, 8


def contents(path, names):
    """Yields each of these symbols with its bytes and the symbols that it points to. An ELF library takes minutes for these files."""
    elf = Path(path).read_bytes()
    first, count = struct.unpack_from("<Q12xH", elf, 40)
    sections = [Section(*fields) for fields in struct.iter_unpack("<4xI16xQQII16x", elf[first : first + 64 * count])]

    def data(section):
        return bytes(section.size) if section.kind == ZEROS else elf[section.offset : section.offset + section.size]

    [table] = [each for each in sections if each.kind == SYMBOL_TABLE]
    strings, symbols = data(sections[table.link]), list(struct.iter_unpack("<I2xHQQ", data(table)))
    symbol_names = [strings[at : strings.index(0, at)].decode() for at, *_ in symbols]
    relocations = {each.info: data(each) for each in sections if each.kind == RELOCATIONS}
    for name in names:
        _, index, start, size = symbols[symbol_names.index(name)]
        pointers = struct.iter_unpack("<Q4xI8x", relocations.get(index, b""))
        targets = tuple(symbol_names[symbol] for at, symbol in pointers if start <= at < start + size)
        yield name, (data(sections[index])[start : start + size], targets)


@pytest.mark.parametrize("product", ["apus", "apus-lab", "apusPackageTests.xctest"])
def test_targets_agree_on_their_array_literals(product):
    built = BINARY.parent / "objects"
    if not (built.exists() and (BINARY.parent / product).exists()):
        pytest.skip(f"BROKER_BINARY is not in a build directory with {product}")
    linked = shlex.split((built / f"{product.removesuffix('.xctest')}.product/Objects.LinkFileList").read_text())
    objects = [built / path.rsplit("/.build/", 1)[1].split("/", 2)[2] for path in linked if path.endswith(".swift.o")]
    listing = subprocess.check_output(["nm", "-AP", "--defined-only", "--extern-only", "--no-sort", *objects], text=True)
    definers, shared, versions = defaultdict(list), defaultdict(list), defaultdict(set)
    for path, name in WEAK_LITERAL.findall(listing):
        definers[name].append(path)
    assert definers, "no array literal found: this is a debug build, or the compiler names them differently"
    for name, paths in definers.items():
        for path in paths if len(paths) > 1 else ():
            shared[path].append(name)
    for path, names in shared.items():
        for name, content in contents(path, names):
            versions[name].add(content)
    assert {name: definers[name] for name, found in versions.items() if len(found) > 1} == {}

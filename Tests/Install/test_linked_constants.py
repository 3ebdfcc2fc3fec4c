"""Swift names an array literal after its function and a counter. If two targets specialize one generic function and inline differently,
they give that name to different arrays, and the linker keeps one of them."""

import re
import shlex
import subprocess
from collections import defaultdict

import pytest
from elftools.elf.elffile import ELFFile

from Harness.apus_process import BINARY

WEAK_LITERAL = re.compile(r"^(.+): (\$s\S+Tv\d*_?r?) V ", re.MULTILINE)


def contents(path, names):
    """Yields each of these symbols with its bytes and the symbols that it points to."""
    with open(path, "rb") as file:
        elf = ELFFile(file)
        sections, table = list(elf.iter_sections()), elf.get_section_by_name(".symtab")
        relocations = {each["sh_info"]: each for each in sections if each["sh_type"] == "SHT_RELA"}
        for name in names:
            [symbol] = table.get_symbol_by_name(name)
            index, start, end = symbol["st_shndx"], symbol["st_value"], symbol["st_value"] + symbol["st_size"]
            pointers = relocations[index].iter_relocations() if index in relocations else ()
            targets = tuple(table.get_symbol(each["r_info_sym"]).name for each in pointers if start <= each["r_offset"] < end)
            yield name, (sections[index].data()[start:end], targets)


@pytest.mark.parametrize("product", ["apus", "apus-lab", "apusPackageTests.xctest"])
def test_targets_agree_on_their_array_literals(product):
    built = BINARY.parent / "objects"
    if not (built.exists() and (BINARY.parent / product).exists()):
        pytest.skip(f"BROKER_BINARY is not in a build directory with {product}")
    linked = shlex.split((built / f"{product.removesuffix('.xctest')}.product/Objects.LinkFileList").read_text())
    objects = [built / path.rsplit("/.build/", 1)[1].split("/", 2)[2] for path in linked if path.endswith(".swift.o")]
    listing = subprocess.run(["nm", "-AP", "--defined-only", *objects], capture_output=True, text=True, check=True).stdout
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

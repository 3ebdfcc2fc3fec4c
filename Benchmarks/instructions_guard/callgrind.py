"""Reads counts from a Callgrind profile that was written with --compress-strings=no and --collect-systime=yes."""

from pathlib import Path

INSTRUCTIONS, ALLOCATIONS, SYSTEM_CALLS = METRICS = ("instructions", "allocations", "system calls")
ALLOCATORS = {"malloc", "calloc", "realloc", "posix_memalign", "aligned_alloc", "memalign"}


def read_counts(profile: str, binary: Path) -> dict[str, int]:
    """Only the binary's own instructions count: shared libraries differ between machines, and choose code by the CPU's features."""
    counts = dict.fromkeys(METRICS, 0)
    owner = function = callee = ""
    lines = iter(profile.splitlines())
    for line in lines:
        key, _, value = line.partition("=")
        if key == "ob":
            owner = value
        elif key == "fn":
            function = value
        elif key == "cfn":
            callee = value
        elif key == "calls":
            if callee in ALLOCATORS and function not in ALLOCATORS:
                counts[ALLOCATIONS] += int(value.split()[0])
            next(lines)  # The inclusive cost of the call.
        elif line[:1].isdigit():
            _, instructions, calls, *_ = *line.split(), "0", "0"
            counts[INSTRUCTIONS] += int(instructions) if owner == str(binary) else 0
            counts[SYSTEM_CALLS] += int(calls)
    return counts

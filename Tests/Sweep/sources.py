"""The sources of the simulation, rewritten for a process that has one thread and one environment. None of it changes what a run does."""

import re

# The targets that are generic over the ports, or name such types. Where the compiler does not specialise them, types are looked up at
# run time; here the parameters become names of the virtual world's types.
GENERIC_TARGETS = ["Storage", "Peers", "Controller", "Broker", "ClusterSimulation"]
ALIASES = "public typealias Env = WorldNode\npublic typealias Disk = FaultyDisk\npublic typealias File = FaultyFile\n"
PARAMETER = r"(?:Env: Environment|Disk: DiskPort|File: DiskFile)"
ARGUMENT = r"(?:Env\.Disk\.File|Env\.Disk|Disk\.File|Env|Disk|File|WorldNode|FaultyDisk|FaultyFile)"

# Nobody attacks these hash tables, and nothing may depend on their order: a multiplication does for SipHash.
HASHES = {
    r"\w+: Newtype": "Int(truncatingIfNeeded: rawValue)",
    "KafkaUUID:.*": "Int(truncatingIfNeeded: low)",
    "TopicIDPartition:.*": "Int(truncatingIfNeeded: topicID.low) &+ Int(partition.rawValue)",
    "TopicPartition:.*": "topic.utf8.count &* 4096 &+ Int(topic.utf8.last ?? 0) &* 16 &+ Int(partition.rawValue)",
}


def with_cheap_hashes(text):
    for declaration, value in HASHES.items():
        hashed = f"Int((UInt64(truncatingIfNeeded: ({value}) ^ seed) &* 0x9E37_79B9_7F4A_7C15) >> 32)"
        method = f"@inlinable public func _rawHashValue(seed: Int) -> Int {{ {hashed} }}"
        text = re.sub(rf"^public struct {declaration} {{$", rf"\g<0> {method}", text, flags=re.MULTILINE)
    return text


def without_parameters(text, generic_types):
    name = rf"\b({'|'.join(generic_types)})"
    for pattern, replacement in [
        (f"<{PARAMETER}>|{PARAMETER}, |, {PARAMETER}|associatedtype {PARAMETER}", ""),
        (rf"(func \w+|init)<{ARGUMENT}>", r"\1"),
        (f"{name}<{ARGUMENT}>", r"\1"), (f"{name}<{ARGUMENT}, ", r"\1<"), (rf"{name}<(\w+), {ARGUMENT}>", r"\1<\2>"),
        ("some DiskPort", "Disk"), ("some DiskFile", "File"),
    ]:
        text = re.sub(pattern, replacement, text)
    # At the end, so that lines keep their numbers.
    return text + "import VirtualWorld\n"


def rewritten(targets):
    """`targets` and the result: {target: {file name: text}}."""
    generic = "\n".join(text for target in GENERIC_TARGETS for text in targets[target].values())
    generic_types = re.findall(rf"(?:struct|class|enum|typealias) (\w+)<[^>]*{PARAMETER}", generic)
    generic_types += re.findall(rf"protocol (\w+)<{ARGUMENT}>", generic)

    def rewrite(target, text):
        text = with_cheap_hashes(text.replace("import Synchronization", "import OneThread"))
        return without_parameters(text, generic_types) if target in GENERIC_TARGETS else text

    result = {target: {name: rewrite(target, text) for name, text in files.items()} for target, files in targets.items()}
    result["VirtualWorld"]["Aliases.swift"] = ALIASES
    return result

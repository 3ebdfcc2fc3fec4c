"""Where a group or a transactional ID has its coordinator."""


def coordinator_partition(key: str, count: int) -> int:
    """The partition of the internal topic, as Kafka finds it: from Java's hash of the key."""
    value = 0
    for character in key:
        value = (value * 31 + ord(character)) & 0xFFFFFFFF
    return abs(value - (1 << 32) if value >= 1 << 31 else value) % count

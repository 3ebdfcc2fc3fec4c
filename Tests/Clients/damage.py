"""What a failing disk does to a file."""

DAMAGED_BYTES = 16


def damage_the_middle(path):
    """Inverts some bytes in place, so that the records are others for certain.

    One bit is not enough in a compressed segment: where the records repeat themselves, one in fifty only makes zstd copy the same bytes
    from somewhere else. The checksum agrees, and the broker rightly finds nothing.
    """
    middle = path.stat().st_size // 2
    with open(path, "r+b") as file:
        file.seek(middle)
        sound = file.read(DAMAGED_BYTES)
        file.seek(middle)
        file.write(bytes(byte ^ 0xFF for byte in sound))

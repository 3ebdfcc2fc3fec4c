"""Random JSON Schemas and values. Both draw on a few names and numbers, so that many values are valid and many are not."""

import random

DRAFTS = {
    4: "http://json-schema.org/draft-04/schema#",
    6: "http://json-schema.org/draft-06/schema#",
    7: "http://json-schema.org/draft-07/schema#",
    2019: "https://json-schema.org/draft/2019-09/schema",
    2020: "https://json-schema.org/draft/2020-12/schema",
}
NAMES = ["a", "b", "ab", "\u00e9", "e\u0301"]
# The fractions are exact in binary, because jsonschema computes with floats.
NUMBERS = [-3, -0.5, 0, 1, 1.0, 1.5, 2, 6, 100, 2**40 + 1]
TYPES = ["null", "boolean", "integer", "number", "string", "array", "object"]


def text(rng: random.Random) -> str:
    return "".join(rng.choices("aab1 -é😀", k=rng.randrange(5)))


def value(rng: random.Random, depth: int = 3):
    kind = rng.randrange(7 if depth else 3)
    if kind < 3:
        return [rng.choice([None, True, False]), rng.choice(NUMBERS), text(rng)][kind]
    if kind < 5:
        return [value(rng, depth - 1) for _ in range(rng.randrange(4))]
    return {name: value(rng, depth - 1) for name in rng.sample(NAMES, rng.randrange(4))}


def pattern(rng: random.Random, depth: int = 2) -> str:
    """Only syntax that means the same in Python and ECMA-262."""
    result = rng.choice(["", "^"])
    for _ in range(rng.randint(1, 3)):
        if depth and rng.random() < 0.3:
            result += f"({pattern(rng, depth - 1)}|{pattern(rng, depth - 1)})"
        else:
            result += rng.choice(["a", "b", ".", "😀", r"\d", r"\S", r"\u00e9", "[a-b-]", r"[^a\d]"])
        result += rng.choice(["", "", "*", "+", "?", "+?", "{2}", "{0,2}", "{2,}"])
    return result + rng.choice(["", "$"])


def schema(rng: random.Random, draft: int, depth: int = 3) -> dict:
    def same():
        return schema(rng, draft, depth - 1)

    def inner():
        return {"$ref": "#"} if rng.random() < 0.15 else same()

    def rest():
        return rng.choice([False, True, inner()])

    bound, name = rng.choice(["minimum", "maximum"]), rng.choice(NAMES)
    exclusive = f"exclusive{bound.title()}"
    options = [
        lambda: {"type": rng.choice([rng.choice(TYPES), rng.sample(TYPES, 4)])},
        lambda: {"enum": [rng.choice(NUMBERS), text(rng), None, [], {}]},
        lambda: {bound: rng.choice(NUMBERS)},
        lambda: {bound: rng.choice(NUMBERS), exclusive: True} if draft == 4 else {exclusive: rng.choice(NUMBERS)},
        lambda: {"multipleOf": rng.choice([0.5, 2, 3])},
        lambda: {bound[:3] + noun: rng.randrange(4) for noun in ["Length", "Items", "Properties"]},
        lambda: {"pattern": pattern(rng)},
        lambda: {"required": [name], "uniqueItems": True},
        lambda: {"dependencies" if draft <= 7 else "dependentRequired": {name: rng.sample(NAMES, 2)}},
    ]
    nested = [
        lambda: {"properties": {key: inner() for key in rng.sample(NAMES, 3)}},
        lambda: {"patternProperties": {pattern(rng): inner()}},
        lambda: {"additionalProperties": rest()},
        lambda: {"propertyNames": same()},
        lambda: {"dependencies" if draft <= 7 else "dependentSchemas": {name: same()}},
        lambda: {"items": inner()},
        lambda: {"prefixItems": [inner()], "items": rest()} if draft == 2020 else {"items": [inner()], "additionalItems": rest()},
        lambda: {"contains": inner(), bound[:3] + "Contains": rng.randrange(3)},
        lambda: {rng.choice(["allOf", "anyOf", "oneOf"]): [same(), same()]},
        lambda: {"not": same()},
        lambda: {"if": same(), "then": same(), "else": same()},
        lambda: {"unevaluatedProperties": rest(), "unevaluatedItems": rest()} if draft == 2020 else {},
    ]
    result = {}
    for option in rng.choices(options + nested * 2 if depth else options, k=rng.randint(1, depth + 1)):
        result |= option()
    return result

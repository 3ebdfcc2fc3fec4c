"""The rows of the report, and the records that they send."""

import json
import random
from dataclasses import dataclass

CLIENTS = ("java", "librdkafka")
RECORD_BYTES = 1024


@dataclass(frozen=True)
class Row:
    name: str
    compression: str = "none"
    uses_tls: bool = False
    # Each is in its own group, and reads every record.
    consumers: int = 0
    # 0 is no transactions.
    transaction_records: int = 0
    # Has no producer.
    catches_up: bool = False


ROWS = [
    Row("lz4", compression="lz4"),
    Row("zstd", compression="zstd"),
    Row("tls", uses_tls=True, consumers=1),
    Row("tail-1", consumers=1),
    Row("tail-5", consumers=5),
    Row("catch-up", consumers=1, catches_up=True),
    Row("txn-10", transaction_records=10),
    Row("txn-1000", transaction_records=1000),
]


def payloads(count: int = 16_384) -> str:
    """Orders as JSON, one a line. There are far more than a batch holds, so that a codec rarely sees a record twice."""
    rng = random.Random(1)
    words = ["".join(rng.choices("etaoinshrdlucmp", k=rng.randint(3, 9))) for _ in range(200)]
    products = [{"sku": f"SKU-{rng.randrange(10**6):06}", "name": " ".join(rng.choices(words, k=2))} for _ in range(100)]
    lines = []
    for number in range(count):
        order = {
            "order_id": f"{rng.getrandbits(128):032x}",
            "created_at": 1_700_000_000_000 + 37 * number,
            "status": rng.choice(["created", "paid", "shipped", "delivered"]),
            "customer": {"id": rng.randrange(10**6), "email": f"{rng.choice(words)}@example.com"},
            "items": [
                each | {"quantity": rng.randint(1, 4), "price": {"cents": rng.randrange(99, 9999, 100), "currency": "EUR"}}
                for each in rng.sample(products, 7)
            ],
            "note": " ".join(rng.choices(words, k=80)),
        }
        # Cuts the note.
        lines.append(json.dumps(order, separators=(",", ":"))[: RECORD_BYTES - 2] + '"}\n')
    return "".join(lines)

"""Reads the medians of `apus_commit_stage_seconds` from the brokers' metrics."""

import math
import re
from collections import Counter
from urllib.request import urlopen

BUCKET = re.compile(r'^apus_commit_stage_seconds_bucket\{.*stage="(\w+)".*le="([^"]+)"\} (\d+)', re.MULTILINE)
# Cumulative counts by stage and upper bound in seconds.
Buckets = Counter[tuple[str, float]]


def scrape(addresses: list[str]) -> Buckets:
    """The sum over all brokers. Empty for a release without the histogram."""
    buckets: Buckets = Counter()
    for address in addresses:
        with urlopen(f"http://{address}/metrics", timeout=60) as response:
            for stage, bound, count in BUCKET.findall(response.read().decode()):
                buckets[stage, float(bound)] += int(count)
    return buckets


def stage_medians(before: Buckets, after: Buckets) -> dict[str, float]:
    """Interpolates within a bucket, like Prometheus's `histogram_quantile`."""
    added, medians = after - before, {}
    for stage in dict.fromkeys(stage for stage, _ in added):
        half, lower = added[stage, math.inf] / 2, 0.0
        for upper in sorted(bound for name, bound in after if name == stage):
            if added[stage, upper] >= half:
                share = (half - added[stage, lower]) / (added[stage, upper] - added[stage, lower])
                medians[f"stage_{stage}"] = 1000 * (lower if math.isinf(upper) else lower + share * (upper - lower))
                break
            lower = upper
    return medians

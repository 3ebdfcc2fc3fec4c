"""Clusters that serve the schema registry."""

from typing import Any

from Harness.ports import free_ports


def with_registry(cluster: Any) -> Any:
    """Call it before the cluster starts. Each node gets a `registry` URL, and the cluster a list of all, with commas."""
    for node in cluster.nodes.values():
        node.settings["schema.registry.listener"] = address = f"127.0.0.1:{free_ports(1)[0]}"
        node.registry = f"{'https' if node.settings.get('http.ssl.enable') else 'http'}://{address}"
    cluster.registry = ",".join(node.registry for node in cluster.nodes.values())
    return cluster

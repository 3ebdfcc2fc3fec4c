"""A listener for clients beside those for nodes, as load balancers and floating addresses need it."""


def client_listener(listeners: str, bound: str, advertised: str, protocol: str = "PLAINTEXT") -> dict[str, str]:
    """Adds it to a node's `listeners`, which are PLAINTEXT and CONTROLLER."""
    return {
        "listeners": f"{listeners},CLIENT://{bound}",
        "advertised.listeners": f"{listeners.split(',', maxsplit=1)[0]},CLIENT://{advertised}",
        "listener.security.protocol.map": f"PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,CLIENT:{protocol}",
        "inter.broker.listener.name": "PLAINTEXT",
    }

"""Requests to the HTTPS listener of a `SecureCluster`."""

import base64
import json
import ssl
from contextlib import closing
from http.client import HTTPSConnection

from Harness.ports import free_ports
from Harness.secure_cluster import password_of


def https_settings():
    return {"http.listener": f"127.0.0.1:{free_ports(1)[0]}", "http.ssl.enable": "true"}


def basic(user, password=None):
    return {"Authorization": "Basic " + base64.b64encode(f"{user}:{password or password_of(user)}".encode()).decode()}


def bearer(token):
    return {"Authorization": f"Bearer {token}"}


def request(cluster, path, headers=None, body=None, certificate=None, source="127.0.0.1"):
    """Sends a GET, or a POST of `body`, to node 1. The response also has `text` and the server's `certificate`."""
    context = ssl.create_default_context(cafile=cluster.authority.certificate)
    if certificate:
        context.load_cert_chain(cluster.identities[certificate].keystore)
    address = cluster.nodes[1].settings["http.listener"]
    with closing(HTTPSConnection(address, context=context, timeout=60, source_address=(source, 0))) as connection:
        connection.request("GET" if body is None else "POST", path, None if body is None else json.dumps(body), headers or {})
        server_certificate = connection.sock.getpeercert()
        response = connection.getresponse()
        response.text, response.certificate = response.read().decode(), server_certificate
        return response

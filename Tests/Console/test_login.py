"""The console of a secured cluster, in a browser and from scripts."""

import base64
import json
import time
from http.client import HTTPConnection, HTTPException

import pytest
from confluent_kafka import Consumer, TopicPartition
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import padding, rsa
from playwright.sync_api import expect

from console_http import basic, bearer, https_settings, request
from Harness.cluster import STEADY
from Harness.secure_cluster import SecureCluster, password_of

SAME_ORIGIN = {"X-Apus-Console": "1"}
ROUTES = [
    "/flight", "/api/status", "/api/leaders", "/api/events", "/api/topics", "/api/groups", "/api/group?id=g", "/api/topic?name=orders",
    "/api/explain?topic=orders&partition=0", "/api/records?topic=orders&partition=0",
]


def base64url(data):
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


def token_of(cluster, user, seconds=3600):
    claims = {"sub": user, "iss": "tests", "aud": "apus", "iat": int(time.time()) - 7200, "exp": int(time.time()) + seconds}
    text = ".".join(base64url(json.dumps(part).encode()) for part in ({"alg": "RS256", "kid": "1"}, claims))
    return f"{text}.{base64url(cluster.signing_key.sign(text.encode(), padding.PKCS1v15(), hashes.SHA256()))}"


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    """Alice may read `orders`, but not `salaries`."""
    directory, key = tmp_path_factory.mktemp("login"), rsa.generate_private_key(65537, 2048)
    modulus = base64url(key.public_key().public_numbers().n.to_bytes(256, "big"))
    (directory / "jwks.json").write_text(json.dumps({"keys": [{"kty": "RSA", "kid": "1", "alg": "RS256", "n": modulus, "e": "AQAB"}]}))
    settings = STEADY | https_settings() | {
        "console.writes.enable": "true", "http.metrics.token": "scraper", "ssl.reload.interval.ms": 100, "offsets.topic.num.partitions": 1,
        "sasl.scram.initial.users": "SCRAM-SHA-256=[name=carol,password=carol-secret]",
        "listener.name.client.sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER",
        "sasl.oauthbearer.jwks.endpoint.url": f"file:{directory}/jwks.json",
        "sasl.oauthbearer.expected.issuer": "tests", "sasl.oauthbearer.expected.audience": "apus",
    }
    with SecureCluster(directory, settings=settings) as cluster:
        cluster.signing_key, cluster.console = key, f"https://{settings['http.listener']}"
        for topic in ("orders", "salaries"):
            cluster.apus("topic", "create", topic)
        cluster.apus("produce", "orders", input="first\nsecond\n")
        cluster.apus("acl", "add", "--allow-principal", "User:alice", "--topic", "orders", "--operation", "read")
        cluster.wait_until(lambda: "orders" in request(cluster, "/api/topics", basic("alice")).text, "the ACL applies")
        yield cluster


def log_in(page, user, password=None):
    page.get_by_label("Username").fill(user)
    page.get_by_label("Password").fill(password or password_of(user))
    page.get_by_role("button", name="Log in").click()


def session_of(cluster, user):
    response = request(cluster, "/api/login", SAME_ORIGIN, {"username": user, "password": password_of(user)})
    assert response.status == 200, response.text
    return {"Cookie": response.headers["Set-Cookie"].split(";")[0]}


def test_a_browser_logs_in_and_out(cluster, open_page):
    open_page.expects_refusals = True
    page = open_page(cluster.console, "#/topics", ignore_https_errors=True)
    log_in(page, "admin", "wrong")
    expect(page.get_by_role("alert")).to_contain_text("invalid credentials")
    log_in(page, "admin")
    expect(page.get_by_role("link", name="salaries", exact=True)).to_be_visible()
    [cookie] = page.context.cookies()
    assert (cookie["httpOnly"], cookie["secure"], cookie["sameSite"]) == (True, True, "Strict")
    page.get_by_role("button", name="Log out").click()

    page.get_by_role("button", name="Use a token").click()
    assert request(cluster, "/api/topics", {"Cookie": f"{cookie['name']}={cookie['value']}"}).status == 401
    page.get_by_label("OAuth access token").fill(token_of(cluster, "alice"))
    page.get_by_role("button", name="Log in").click()
    expect(page.get_by_role("link", name="orders", exact=True)).to_be_visible()
    expect(page.locator(".account")).to_contain_text("alice")
    assert "salaries" not in page.content()
    page.goto(f"{cluster.console}/#/messages/orders")
    expect(page.get_by_role("main")).to_contain_text("second")
    page.goto(f"{cluster.console}/#/")
    expect(page.get_by_role("main")).to_contain_text("The overview needs DESCRIBE on the cluster")

    page.context.clear_cookies()
    expect(page.get_by_role("heading", name="Log in")).to_be_visible()


@pytest.mark.parametrize("path", ROUTES)
def test_a_route_needs_a_login_and_shares_no_cache(cluster, path):
    assert request(cluster, path).status == 401
    assert request(cluster, path, basic("admin")).status == (404 if "id=g" in path else 200)
    response = request(cluster, path, basic("alice"))
    assert response.status == (403 if path.startswith(("/flight", "/api/status", "/api/e", "/api/group?")) else 200), response.text
    assert "salaries" not in response.text and response.headers["Cache-Control"] == "no-store"


def test_bad_credentials_are_rejected(cluster):
    malformed = [{"Authorization": value} for value in ("", "Basic", "Basic !", "Basic Og==", "Basic YQ==", "Bearer \xff", "Digest x")]
    for headers in [*malformed, bearer(token_of(cluster, "admin", -3600)), bearer("scraper"), basic("a\0admin", password_of("admin"))]:
        assert request(cluster, "/api/topics", headers).status == 401, headers
    assert request(cluster, "/api/topics", basic("admin", "x")).text == request(cluster, "/api/topics", basic("nobody", "x")).text
    assert request(cluster, "/api/login", SAME_ORIGIN, {"token": "x" * 40_000}).status == 413
    assert request(cluster, "/api/login", SAME_ORIGIN, []).status == 400


def test_writes_need_permission_and_the_same_origin(cluster):
    admin, topic = session_of(cluster, "admin"), {"name": "new"}
    for path in ("/api/topics", "/api/login", "/api/logout"):
        assert request(cluster, path, admin, topic).status == 403
    assert request(cluster, "/api/topics", SAME_ORIGIN, topic).status == 401
    assert request(cluster, "/api/topics", basic("alice") | SAME_ORIGIN, topic).status == 403
    assert request(cluster, "/api/records", basic("alice") | SAME_ORIGIN, {"topic": "orders", "value": "x"}).status == 403
    assert request(cluster, "/api/records?topic=salaries&partition=0", basic("alice")).status == 403
    assert request(cluster, "/api/topics", admin | SAME_ORIGIN, topic).status == 200


def test_the_node_address_does_not_satisfy_a_host_acl(cluster):
    path = "/api/records?topic=orders&partition=0"
    cluster.apus("acl", "add", "--allow-principal", "User:bob", "--host", "127.0.0.1", "--topic", "orders", "--operation", "read")
    cluster.wait_until(lambda: request(cluster, path, basic("bob")).status == 200, "the ACL applies")
    response = request(cluster, path, basic("bob"), source="127.0.0.2")
    assert response.status == 403 and "host ACLs" in response.text


def test_revoked_rights_close_the_cached_history(cluster):
    dave, acl = bearer(token_of(cluster, "dave")), ["--allow-principal", "User:dave", "--cluster", "--topic", "*", "--operation", "all"]
    for action, status in (("add", 200), ("remove", 403)):
        cluster.apus("acl", action, *acl)
        for path in ("/api/events", "/flight"):
            cluster.wait_until(lambda path=path, status=status: request(cluster, path, dave).status == status, f"{path} returns {status}")


def test_deleting_a_user_ends_the_session(cluster):
    session = session_of(cluster, "carol")
    assert request(cluster, "/api/topics", session).status == 200
    cluster.apus("user", "delete", "carol")
    cluster.wait_until(lambda: request(cluster, "/api/topics", session).status == 401, "the session ends", interval=0.5)


def test_probes_are_open_and_metrics_are_protected(cluster):
    assert [request(cluster, path).status for path in ("/healthz", "/readyz")] == [200, 200]
    consumer = Consumer(cluster.librdkafka() | {"group.id": "billing"})
    consumer.commit(offsets=[TopicPartition("orders", 0, 1)], asynchronous=False)
    consumer.close()
    logins = [{}, bearer("wrong"), basic("alice"), basic("admin"), basic("prometheus", "scraper")]
    assert [request(cluster, "/metrics", headers).status for headers in logins] == [401, 401, 403, 200, 200]
    lag = 'apus_group_lag_records{group="billing"} 1'
    cluster.wait_until(lambda: lag in request(cluster, "/metrics", bearer("scraper")).text, "the lag is exported")


def test_plain_http_to_the_https_port_is_logged(cluster):
    connection = HTTPConnection(cluster.nodes[1].settings["http.listener"], timeout=60, source_address=("127.0.0.3", 0))
    connection.request("GET", "/healthz")
    with pytest.raises((ConnectionError, HTTPException)):
        connection.getresponse()
    cluster.wait_until(lambda: "TLS handshake failed listener=HTTP peer=127.0.0.3" in cluster.log_text(), "the failure is logged")


def test_https_reloads_its_certificate(cluster):
    cluster.authority.issue("renewed").keystore.replace(cluster.identities["node"].keystore)
    cluster.wait_until(lambda: "renewed" in str(request(cluster, "/healthz").certificate["subject"]), "the new certificate is served")


def test_mutual_tls_admits_only_super_users(tmp_path):
    settings = STEADY | https_settings() | {"listener.name.http.ssl.client.auth": "requested"}
    with SecureCluster(tmp_path, settings=settings, protocol="SSL") as cluster:
        for path in ("/api/events", "/flight"):
            assert [request(cluster, path, certificate=user).status for user in (None, "alice", "admin")] == [401, 401, 200]
        assert "apus console" in request(cluster, "/api/console").text
        assert request(cluster, "/readyz").status == 200


def test_an_anonymous_console_is_subject_to_acls(tmp_path):
    settings = STEADY | https_settings() | {"listener.name.client.ssl.client.auth": "none"}
    cluster = SecureCluster(tmp_path, settings=settings, protocol="SSL")
    with cluster.nodes[1]:
        assert [request(cluster, path).status for path in ("/api/topics", "/api/events", "/flight")] == [200, 403, 403]

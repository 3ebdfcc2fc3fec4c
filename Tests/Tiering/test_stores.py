"""Object stores and their credentials, through `apus config check`. Every endpoint is a server that the test starts on loopback."""

import json
import ssl
import threading
import time
from urllib.parse import parse_qs

import pytest

from Harness.apus_process import apus
from Harness.certificates import Authority
from Harness.object_store import ACCESS_KEY, MINIO, SECRET_KEY, S3Server
from Harness.store_proxy import Response, StoreProxy
from store_habits import CONFLICT, forward

NO_KEYS = {"AWS_ACCESS_KEY_ID": "", "AWS_SECRET_ACCESS_KEY": ""}
INSTANCE = {"remote.storage.s3.instance.credentials.enable": "true"}
TOKEN = "c2VjcmV0IHRva2Vu+/="


@pytest.fixture(scope="module")
def minio(tmp_path_factory):
    if not MINIO:
        pytest.skip("minio is not installed")
    with S3Server(tmp_path_factory.mktemp("s3"), region="eu-west-1") as server:
        yield server


@pytest.fixture
def bucket(minio):
    return minio.bucket()


@pytest.fixture
def proxy(minio):
    with StoreProxy(minio.port) as running:
        yield running


@pytest.fixture
def issuer(minio):
    """Stands in for STS and the metadata services."""
    with StoreProxy(minio.port) as running:
        running.deny()
        yield running


def report(settings, *arguments, environment=None):
    options = [f"--set={key}={value}" for key, value in settings.items()]
    done = apus("config", "check", "--json", *options, *arguments, check=False, environment=environment)
    assert not [secret for secret in (SECRET_KEY, TOKEN[:10]) if secret in done.stdout + done.stderr]
    assert done.stdout, done.stderr
    result = json.loads(done.stdout)
    assert done.returncode == (78 if result["errors"] else 0)
    return result


@pytest.fixture
def check(minio, bucket, proxy, issuer):
    """Returns the errors as text, and keeps the warnings."""

    def run(settings=None, **variables):
        mocks = {"AWS_ENDPOINT_URL_STS": issuer.endpoint, "AWS_EC2_METADATA_SERVICE_ENDPOINT": issuer.endpoint}
        environment = minio.environment | mocks | {name: str(value) for name, value in variables.items()}
        result = report(bucket.settings(endpoint=proxy.endpoint) | (settings or {}), environment=environment)
        assert bool(result["testedStore"]) != bool(result["errors"])
        run.warnings = "\n".join(result["warnings"])
        return "\n".join(result["errors"])

    return run


def temporary(seconds=3600, **more):
    expiry = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() + seconds))
    return {"AccessKeyId": ACCESS_KEY, "SecretAccessKey": SECRET_KEY, "Expiration": expiry} | more


def profile(name="default", secret=SECRET_KEY):
    return f"[{name}]\naws_access_key_id = {ACCESS_KEY}\naws_secret_access_key = {secret}\n"


@pytest.mark.parametrize("prefix", ["", "a b/ä+&<=$"])
def test_a_bucket_passes_over_pooled_connections_and_stays_empty(check, bucket, proxy, prefix):
    assert check({"remote.storage.url": bucket.url(prefix)}) == ""
    assert bucket.list() == {}
    # MinIO closes the connection after each of the two rejected writes, and the race takes two more.
    assert proxy.connection_count <= 5 and proxy.counts.total() > 10


def test_a_directory(tmp_path):
    root = tmp_path / "store"
    settings = {"remote.log.storage.system.enable": "true", "remote.storage.url": f"file://{root}"}
    assert report(settings, "--no-store-test")["valid"] and not root.exists()
    assert "was created" in report(settings)["warnings"][-1]
    assert [path.name for path in root.rglob("*")] == [".apus", "lock"]
    assert "not a directory" in report(settings | {"remote.storage.url": f"file://{root}/.apus/lock"})["errors"][0]


def test_mistakes_are_named(check, proxy):
    assert "create the bucket" in check({"remote.storage.url": "s3://missing"})
    assert "secret access key is wrong" in check(AWS_SECRET_ACCESS_KEY=TOKEN)
    assert "InvalidAccessKeyId" in check(AWS_ACCESS_KEY_ID="nobody")
    assert "has no secret access key" in check(AWS_SECRET_ACCESS_KEY="")
    proxy.throttle()
    assert "503, SlowDown" in check()
    proxy.go_down()
    assert "Connection refused" in check()
    proxy.heal()
    assert check() == ""


def test_the_region_that_the_server_names_is_used(check, proxy):
    assert check(AWS_REGION="us-west-2") == ""
    moved = Response(301, headers={"x-amz-bucket-region": "eu-west-1"})
    proxy.intercept = lambda request: None if "/eu-west-1/" in request.headers["Authorization"] else moved
    assert check(AWS_REGION="") == ""


@pytest.mark.parametrize(
    ("request_part", "response", "cause"),
    [
        ("PUT", Response.error(403, "RequestTimeTooSkewed"), "clock"),
        ("PUT", Response(200, Response.error(200, "InternalError").body, {"ETag": "e"}), "200, InternalError"),
        ("PUT", Response(404, b"<html>"), "check the endpoint"),
        ("PUT", Response.error(400, SECRET_KEY, f"bad {SECRET_KEY}"), "[hidden]"),
        ("list-type", Response.error(403, "AccessDenied", "needs s3:ListBucket"), "s3:ListBucket"),
        ("list-type", Response(200, b"<ListBucketResult>"), "incomplete"),
        ("list-type", Response(200, b"x", {"Content-Length": str(1 << 40)}), "larger than 256 MiB"),
        ("list-type", Response(200, b"<ListBucketResult><IsTruncated>true</IsTruncated></ListBucketResult>"), "ListObjectsV2"),
        ("POST", Response(200, b"<DeleteResult><Error><Code>AccessDenied</Code></Error></DeleteResult>"), "cannot delete"),
    ],
)
def test_bad_responses_are_named(check, proxy, request_part, response, cause):
    proxy.intercept = lambda request: response if request_part in request.method + request.target else None
    assert cause in check()


def test_a_server_may_ignore_ranges_but_no_conditions(check, proxy, minio, bucket):
    proxy.intercept = lambda request: forward(minio, request, without="Range")
    assert check() == ""
    for header in ("If-Match", "If-None-Match"):
        proxy.intercept = lambda request, header=header: forward(minio, request, without=header)
        assert f"ignores {header}," in check()
    assert bucket.list() == {}


@pytest.mark.parametrize("code", ["XAmzContentSHA256Mismatch", "BadDigest"])
def test_a_damaged_write_fails_even_if_the_server_ignores_the_signed_hash(check, proxy, minio, code):
    def damage(request):
        if "If-Match" in request.headers:
            request.body = request.body[::-1]
        return forward(minio, request) if code == "BadDigest" else None

    proxy.intercept = damage
    assert code in check()


def test_a_listing_continues_after_an_empty_page(check, proxy, minio):
    def respond(request):
        if "?list-type" in request.target:
            page = b"<IsTruncated>true</IsTruncated><NextContinuationToken>a+/=</NextContinuationToken>"
            return Response(200, b"<ListBucketResult>%s</ListBucketResult>" % page)
        request.target = request.target.replace("continuation-token=a%2B%2F%3D&", "")
        return forward(minio, request)

    proxy.intercept = respond
    assert check() == ""


@pytest.mark.parametrize("is_applied", [False, True])
def test_a_write_on_a_closed_connection_is_repeated_but_never_a_conflict(check, proxy, minio, is_applied):
    def close_once(request):
        if "If-Match" in request.headers:
            proxy.heal()
            if is_applied:
                forward(minio, request)
            raise ConnectionError

    proxy.intercept = close_once
    assert check() == ""
    assert ("the connection broke" in check.warnings) == is_applied


@pytest.mark.parametrize("failing", [1, 2, 4, 7, 9])
def test_a_passing_error_is_retried(check, proxy, failing):
    # Twice, because MinIO closes its connection after a conflict, and the next response can be lost with it.
    proxy.intercept = lambda _: Response.error(503, "ServiceUnavailable") if proxy.counts.total() in (failing, failing + 1) else None
    assert check() == "" and "503" in check.warnings


def test_a_store_that_checks_and_writes_in_two_steps_is_refused(check, proxy, minio):
    racers = threading.Barrier(3)

    def respond(request):
        if request.headers["If-Match"] not in (None, minio.request("GET", request.target).headers.get("ETag")):
            return CONFLICT
        if request.body.startswith(b"race"):
            racers.wait(30)
        return forward(minio, request, without="If-Match")

    proxy.intercept = respond
    assert "3 concurrent writes passed" in check()
    proxy.intercept = lambda request: CONFLICT if "If-Match" in request.headers else None
    assert "rejects If-Match" in check()


def test_a_store_without_batch_deletes_works(check, proxy, bucket):
    proxy.intercept = lambda request: Response.error(501, "NotImplemented") if request.method == "POST" else None
    assert check() == "" and bucket.list() == {}


def test_versions_and_ignored_settings_are_reported(check, bucket, tmp_path):
    assert check() == "" and "versioned" not in check.warnings and "ignores" not in check.warnings
    bucket.request("PUT", "?versioning=", b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
    (tmp_path / "config").write_text("[default]\r\noutput = json\r\nServices = mine\r\ns3 =\r\n  use_accelerate_endpoint = true\r\n")
    assert check(AWS_CONFIG_FILE=tmp_path / "config", AWS_USE_FIPS_ENDPOINT="true") == ""
    assert "AWS_USE_FIPS_ENDPOINT, the profile's s3.use_accelerate_endpoint, the profile's services." in check.warnings
    assert "the bucket is versioned" in check.warnings


def test_tls(check, minio, tmp_path):
    authority, context = Authority(tmp_path), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(authority.issue("s3").keystore)
    with StoreProxy(minio.port, tls=context) as secure:
        settings = {"remote.storage.s3.endpoint": secure.endpoint}
        assert "certificate" in check(settings)
        assert "AWS_CA_BUNDLE" in check(settings, AWS_CA_BUNDLE=tmp_path / "missing")
        assert check(settings, AWS_CA_BUNDLE=authority.certificate) == ""


def test_profiles(check, tmp_path):
    folder = tmp_path / ".aws"
    folder.mkdir()
    (folder / "credentials").write_text(profile(secret=TOKEN) + profile("prod"), encoding="utf-8-sig", newline="\r\n")
    (folder / "config").write_text(profile("profile prod", TOKEN) + profile("profile test") + profile("profile role") + "role_arn = r")
    variables = NO_KEYS | {"HOME": tmp_path, "AWS_CONFIG_FILE": "", "AWS_SHARED_CREDENTIALS_FILE": ""}
    assert "SignatureDoesNotMatch" in check(**variables)
    assert check(**variables, AWS_PROFILE="prod") == check(**variables, AWS_PROFILE="test") == ""
    assert 'profile "other" is not found' in check(**variables, AWS_PROFILE="other")
    assert "uses role_arn" in check(**variables, AWS_PROFILE="role")


def test_a_changed_file_is_read_again(check, proxy, minio, tmp_path):
    file = tmp_path / "credentials"
    file.write_text(profile(secret=TOKEN))

    def rotate(request):
        file.write_text(profile())
        proxy.heal()
        time.sleep(2)
        return forward(minio, request)

    proxy.intercept = rotate
    assert check(**NO_KEYS, AWS_SHARED_CREDENTIALS_FILE=file) == ""


def test_a_web_identity_is_exchanged_and_refreshed(check, proxy, issuer, minio, tmp_path):
    file, used = tmp_path / "token", []
    file.write_text(TOKEN + "\n")
    variables = NO_KEYS | {"AWS_WEB_IDENTITY_TOKEN_FILE": file, "AWS_ROLE_ARN": "arn:aws:iam::1:role/apus"}
    issuer.intercept = lambda request: Response.error(400, "InvalidIdentityToken", request.body.decode())
    assert "InvalidIdentityToken ([hidden])" in check(**variables)

    def issue(request):
        form = parse_qs(request.body.decode())
        assert form["Action"] == ["AssumeRoleWithWebIdentity"] and form["RoleArn"] == [variables["AWS_ROLE_ARN"]]
        values = temporary(3600 if used else 3, SessionToken=form["WebIdentityToken"][0])
        file.write_text("second")
        return Response(200, "".join(f"<{name}>{value}</{name}>" for name, value in values.items()).encode())

    def serve(request):
        used.append(request.headers["x-amz-security-token"])
        time.sleep(0.3 if used[-1] == TOKEN else 0)
        return forward(minio, request)

    issuer.intercept, proxy.intercept = issue, serve
    assert check(**variables) == ""
    assert (used[0], used[-1], issuer.counts["POST"]) == (TOKEN, "second", 3)


@pytest.mark.parametrize("is_container", [False, True])
def test_instance_credentials_need_their_key(check, issuer, tmp_path, is_container):
    (tmp_path / "token").write_text(TOKEN)
    container = {
        "AWS_CONTAINER_CREDENTIALS_FULL_URI": f"{issuer.endpoint}/pod",
        "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE": tmp_path / "token",
    }
    variables = NO_KEYS | (container if is_container else {})
    assert "no credentials: set AWS_ACCESS_KEY_ID" in check(**variables)
    assert issuer.connection_count == 0
    assert "403" in check(INSTANCE, **variables)
    roles, keys = "/latest/meta-data/iam/security-credentials/", json.dumps(temporary())
    bodies = {
        ("PUT", "/latest/api/token", None): TOKEN,
        ("GET", roles, TOKEN): "role\n",
        ("GET", roles + "role", TOKEN): keys,
        ("GET", "/pod", TOKEN): keys,
    }
    header = "Authorization" if is_container else "X-aws-ec2-metadata-token"
    issuer.intercept = lambda request: Response(200, bodies[request.method, request.target, request.headers[header]].encode())
    assert check(INSTANCE, **variables) == ""


def test_a_tiered_topic_blocks_an_export(start, tmp_path):
    node = start({"remote.log.storage.system.enable": "true", "remote.storage.url": f"file://{tmp_path}/store"})
    apus("topic", "create", "orders", "--config", "remote.storage.enable=true", "--bootstrap", node.address)
    assert node.stop() == 0
    done = apus("migrate", "export", node.data, check=False)
    assert done.returncode == 1 and "these topics use: orders" in done.stderr

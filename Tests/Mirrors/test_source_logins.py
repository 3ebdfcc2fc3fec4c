"""MSK's IAM login, and credentials that stay out of the metadata log."""

import datetime
import os
import threading
from unittest import mock
from urllib.parse import parse_qs, urlsplit

import pytest
from aws_msk_iam_sasl_signer import MSKAuthTokenProvider
from botocore.credentials import Credentials

from Harness.apus_process import apus
from Harness.mirror import Mirror
from Harness.secure_cluster import SecureCluster
from sites import SMALL, assert_copied, create, site, write
from vendors import MSK, url_of

KEYS = {"AWS_ACCESS_KEY_ID": "AKIDEXAMPLE", "AWS_SECRET_ACCESS_KEY": "a/secret+key"}
# No test may ask an instance for credentials.
AWS = {name: "" for name in os.environ if name.startswith("AWS_")} | KEYS | {
    "AWS_REGION": "eu-north-1", "AWS_EC2_METADATA_DISABLED": "true",
    "AWS_CONFIG_FILE": os.devnull, "AWS_SHARED_CREDENTIALS_FILE": os.devnull,
}
IAM = "sasl.mechanism=AWS_MSK_IAM\nsasl.jaas.config=software.amazon.msk.auth.iam.IAMLoginModule required;\n"
OAUTH = """sasl.mechanism=OAUTHBEARER
sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required;
sasl.login.callback.handler.class=software.amazon.msk.auth.iam.IAMOAuthBearerLoginCallbackHandler
"""
CLOCK = threading.Lock()


def agrees_with_aws(url, session_token=None):
    """Whether AWS's own signer makes the same URL at the same time."""

    def parts(text):
        return urlsplit(text)[:3], parse_qs(urlsplit(text).query) | {"User-Agent": None}

    now = datetime.datetime.strptime(parts(url)[1]["X-Amz-Date"][0], "%Y%m%dT%H%M%SZ")
    with CLOCK, mock.patch("botocore.auth.get_current_datetime", return_value=now):
        token, _ = MSKAuthTokenProvider.__construct_auth_token("eu-north-1", Credentials(*KEYS.values(), session_token))
    return parts(url_of(token)) == parts(url)


@pytest.fixture(scope="module")
def source(tmp_path_factory):
    with SecureCluster(tmp_path_factory.mktemp("source"), settings=SMALL, protocol="SASL_PLAINTEXT") as cluster:
        create(cluster, "t")
        write(cluster, "t", "a")
        yield cluster


def properties(directory, text):
    (directory / "client.properties").write_text("security.protocol=SASL_PLAINTEXT\n" + text, "utf-8-sig", newline="\r\n")
    return directory / "client.properties"


@pytest.mark.parametrize("text, token", [(IAM, None), (OAUTH, "Fw+o/G==")], ids=["mechanism", "handler"])
def test_a_command_logs_in_to_msk(source, tmp_path, text, token):
    def consume(text, **variables):
        options = ["--bootstrap", msk.address, "--command-config", properties(tmp_path, text)]
        environment = AWS | {"AWS_SESSION_TOKEN": token or ""} | variables
        return apus("consume", "t", "--from-beginning", "--exit-at-end", *options, environment=environment, check=False)

    with MSK(source, lambda url: agrees_with_aws(url, token)) as msk:
        done = consume(text)
        assert done.stdout[:2] == "a\n", done.stderr
        assert consume(text, AWS_SECRET_ACCESS_KEY="other").returncode == 1
        assert "no credentials" in consume(text, **dict.fromkeys(KEYS, "")).stderr
        assert 'profile "prod" is not found' in consume(text.replace(";", ' awsProfileName="prod";')).stderr
        assert '"awsRoleArn" is not supported' in consume(text.replace(";", ' awsRoleArn="r";')).stderr


def test_a_mirror_uses_the_brokers_identity_only_if_allowed(source, tmp_path):
    copy = site(tmp_path)
    copy.nodes[1].environment |= AWS
    with MSK(source, agrees_with_aws) as msk, copy:
        mirror, options = Mirror(source, copy), ["--source", msk.address, "--source-config", properties(tmp_path, OAUTH)]
        assert "mirror.aws.login.enable=true" in mirror.run("create", "--topics", "t", *options, check=False).stderr
        copy.end()
        copy.nodes[1].settings["mirror.aws.login.enable"] = "true"
        copy.start()
        assert_copied(mirror.create("t", *options), "t")


def test_a_referenced_password_is_not_stored_and_can_change(source, tmp_path):
    secret = tmp_path / "secrets/password"
    secret.parent.mkdir()
    secret.write_text("admin-secret\r\n")
    prefix = "config.providers.mirror"
    provider = {"config.providers": "mirror", f"{prefix}.class": "org.apache.kafka.common.config.provider.DirectoryConfigProvider"}

    def login(directory):
        text = f"sasl.mechanism=PLAIN\nsasl.username=admin\nsasl.password=${{mirror:{directory}:password}}"
        return ["--source-config", properties(tmp_path, text)]

    def refusal(directory):
        return mirror.run("create", "--source", source.bootstrap, "--topics", "t", *login(directory), check=False).stderr

    with site(tmp_path / "copy", **provider) as copy:
        mirror = Mirror(source, copy)
        assert "param.allowed.paths" in refusal(secret.parent)
        copy.end()
        copy.nodes[1].settings[f"{prefix}.param.allowed.paths"] = secret.parent
        copy.start()
        assert "outside allowed.paths" in refusal(tmp_path)
        assert_copied(mirror.create("t", *login(secret.parent)), "t")
        secret.write_text("outdated")
        copy.end()
        copy.nodes[1].start()
        mirror.wait("t", "cause", ["login-rejected"])
        secret.write_text("admin-secret")
        write(source, "t", "b")
        assert_copied(mirror, "t")
        stored = b"".join(path.read_bytes() for path in copy.nodes[1].data.glob("__cluster_metadata-0/*"))
        assert b"${mirror:" in stored and b"admin-secret" not in stored and "admin-secret" not in copy.log_text()

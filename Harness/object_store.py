"""A real S3 server on loopback that checks signatures, and a bucket on it.

    with S3Server(directory) as server, StoreProxy(server.port) as proxy:
        bucket = server.bucket()
        broker = Apus(data, bucket.settings("prefix", proxy.endpoint), environment=server.environment)

`StoreProxy`, in store_proxy.py, adds latency and faults.
"""

import hashlib
import hmac
import http.client
import itertools
import os
import shutil
import subprocess
import time
from collections.abc import Mapping
from pathlib import Path
from typing import Self
from urllib.parse import quote
from xml.etree import ElementTree

from Harness.ports import free_ports
from Harness.store_proxy import Response
from Harness.waiting import wait_until

# None if it is not installed; `.ci/setup test` installs it.
MINIO = shutil.which(Path(__file__).resolve().parents[1] / ".build/minio/bin/minio") or shutil.which("minio")
# `.ci/setup long` installs this one.
SEAWEEDFS = shutil.which(Path(__file__).resolve().parents[1] / ".build/seaweedfs/bin/weed") or shutil.which("weed")
ACCESS_KEY, SECRET_KEY = "apus-test", "apus/test+secret"


class S3Server:
    """MinIO. It keeps its port and its objects across a restart."""

    def __init__(self, directory: str | Path, region: str = "us-east-1") -> None:
        self.directory, self.region = Path(directory), region
        [self.port] = free_ports(1)
        self.endpoint = f"http://127.0.0.1:{self.port}"
        # Empty values hide the settings of whoever runs the tests.
        self.environment = {name: "" for name in os.environ if name.startswith("AWS_")} | {
            "AWS_ACCESS_KEY_ID": ACCESS_KEY,
            "AWS_SECRET_ACCESS_KEY": SECRET_KEY,
            "AWS_REGION": region,
            "AWS_ENDPOINT_URL": self.endpoint,
            "AWS_CONFIG_FILE": os.devnull,
            "AWS_SHARED_CREDENTIALS_FILE": os.devnull,
        }
        self.numbers = itertools.count(1)

    def command(self) -> tuple[list[str], dict[str, str]]:
        """With its variables."""
        assert MINIO, "minio is not installed: run `.ci/setup test`"
        environment = {
            "HOME": str(self.directory),
            "MINIO_ROOT_USER": ACCESS_KEY,
            "MINIO_ROOT_PASSWORD": SECRET_KEY,
            "MINIO_SITE_REGION": self.region,
            "MINIO_UPDATE": "off",
            "MINIO_CALLHOME_ENABLE": "off",
            "MINIO_BROWSER": "off",
            "MINIO_SCANNER_SPEED": "slowest",
            "MINIO_API_ODIRECT": "off",
            # Behind a slow `StoreProxy`, a connection is silent until the whole request has arrived there.
            "MINIO_IDLE_TIMEOUT": "10m",
            "MINIO_READ_HEADER_TIMEOUT": "10m",
            # Allows the root disk, and preallocates less memory.
            "MINIO_CI_CD": "on",
        }
        return [MINIO, "server", "--quiet", "--address", f"127.0.0.1:{self.port}", str(self.directory / "data")], environment

    def start(self) -> Self:
        self.directory.mkdir(parents=True, exist_ok=True)
        command, environment = self.command()
        with (self.directory / "log").open("ab") as log:
            self.process = subprocess.Popen(command, env=environment, stdout=log, stderr=log)
        try:
            wait_until(self.is_ready, "the S3 server starts")
        except BaseException:
            self.stop()
            raise
        return self

    def is_ready(self) -> bool:
        assert self.process.poll() is None, (self.directory / "log").read_text()
        try:
            return self.request("GET", "/").status == 200
        except OSError:
            return False

    def stop(self) -> None:
        self.process.kill()
        self.process.wait()

    def __enter__(self) -> Self:
        return self.start()

    def __exit__(self, *_: object) -> None:
        self.stop()

    def bucket(self) -> "Bucket":
        """Creates an empty one."""
        bucket = Bucket(self, f"bucket-{next(self.numbers)}")
        bucket.request("PUT", "")
        return bucket

    def request(self, method: str, target: str, body: bytes = b"", headers: Mapping[str, str] | None = None) -> Response:
        """Signs and sends a request. `target` is percent-encoded, with a sorted query."""
        now, payload = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime()), hashlib.sha256(body).hexdigest()
        signed = {"host": f"127.0.0.1:{self.port}", "x-amz-content-sha256": payload, "x-amz-date": now}
        path, _, query = target.partition("?")
        names, scope = ";".join(signed), f"{now[:8]}/{self.region}/s3/aws4_request"
        canonical = "\n".join([method, path, query, *(f"{name}:{value}" for name, value in signed.items()), "", names, payload])
        key = f"AWS4{SECRET_KEY}".encode()
        for part in [*scope.split("/"), f"AWS4-HMAC-SHA256\n{now}\n{scope}\n{hashlib.sha256(canonical.encode()).hexdigest()}"]:
            key = hmac.digest(key, part.encode(), "sha256")
        signed["authorization"] = f"AWS4-HMAC-SHA256 Credential={ACCESS_KEY}/{scope}, SignedHeaders={names}, Signature={key.hex()}"
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=60)
        try:
            connection.request(method, target, body, {**(headers or {}), **signed})
            response = connection.getresponse()
            kept = {name: value for name in ("ETag", "Content-Range") if (value := response.getheader(name))}
            return Response(response.status, response.read(), kept)
        finally:
            connection.close()


class SeaweedFS(S3Server):
    def command(self) -> tuple[list[str], dict[str, str]]:
        assert SEAWEEDFS, "SeaweedFS is not installed: run `.ci/setup long`"
        names = [f"{part}.port{kind}" for part in ("s3", "master", "volume", "filer") for kind in ("", ".grpc")]
        ports = [f"-{name}={port}" for name, port in zip(names, [self.port, *free_ports(7)], strict=True)]
        flags = "-s3 -ip=127.0.0.1 -ip.bind=127.0.0.1 -s3.port.iceberg=0 -master.telemetry=false -master.volumeSizeLimitMB=64"
        keys = {"HOME": str(self.directory), "AWS_ACCESS_KEY_ID": ACCESS_KEY, "AWS_SECRET_ACCESS_KEY": SECRET_KEY}
        return [SEAWEEDFS, "server", f"-dir={self.directory}", *flags.split(), "-volume.max=64", *ports], keys


class Bucket:
    """Keys include the brokers' prefix."""

    def __init__(self, server: S3Server, name: str) -> None:
        self.server, self.name = server, name

    def url(self, prefix: str = "apus") -> str:
        return f"s3://{self.name}/{prefix}"

    def settings(self, prefix: str = "apus", endpoint: str | None = None) -> dict[str, str]:
        return {
            "remote.log.storage.system.enable": "true",
            "remote.storage.url": self.url(prefix),
            "remote.storage.s3.endpoint": endpoint or self.server.endpoint,
        }

    def request(self, method: str, target: str, body: bytes = b"") -> bytes:
        response = self.server.request(method, f"/{self.name}{target}", body)
        assert response.status < 300, response
        return response.body

    def list(self, prefix: str = "") -> dict[str, int]:
        """The size of each object, by key."""
        sizes, token = {}, ""
        while True:
            page = ElementTree.fromstring(self.request("GET", f"?{token}list-type=2&prefix={quote(prefix, safe='')}"))
            for item in page.iterfind("{*}Contents"):
                sizes[item.findtext("{*}Key", "")] = int(item.findtext("{*}Size", ""))
            if page.findtext("{*}IsTruncated") != "true":
                return sizes
            token = f"continuation-token={quote(page.findtext('{*}NextContinuationToken', ''), safe='')}&"

    def read(self, key: str) -> bytes:
        return self.request("GET", f"/{quote(key)}")

    def write(self, key: str, content: bytes) -> None:
        self.request("PUT", f"/{quote(key)}", content)

    def delete(self, key: str) -> None:
        self.request("DELETE", f"/{quote(key)}")

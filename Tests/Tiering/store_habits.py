"""Mocks of object stores in front of MinIO, each a `StoreProxy.intercept`. Docs/sources-and-stores.md names their evidence."""

import hashlib
import hmac
import itertools
import re
import threading
import time

from Harness.object_store import SECRET_KEY
from Harness.store_proxy import Response

CONFLICT = Response.error(412, "PreconditionFailed")


def forward(minio, request, without=None):
    """Signs the request again, with the server's own key."""
    names = {"Range", "If-Match", "If-None-Match", "Content-MD5"} - {without}
    headers = {name: request.headers[name] for name in names if name in request.headers}
    return minio.request(request.method, request.target, request.body, headers)


class Store:
    headers: dict = {}
    # Between two writes of one object.
    pause = 0

    def __init__(self, minio):
        self.minio, self.lock, self.written = minio, threading.Lock(), {}

    def __call__(self, request):
        with self.lock:
            is_early = request.method == "PUT" and time.monotonic() < self.written.get(request.target, 0) + self.pause
            response = Response.error(429, "TooManyRequests") if is_early else self.respond(request)
            if request.method == "PUT" and response.status == 200:
                self.written[request.target] = time.monotonic()
        return Response(response.status, response.body, response.headers | self.headers)


class Ceph(Store):
    def respond(self, request):
        return CONFLICT if '"' in request.headers.get("If-Match", "") else forward(self.minio, request)


class R2(Store):
    headers, pause = {"Server": "cloudflare", "CF-RAY": "1"}, 0.9

    def respond(self, request):
        response = CONFLICT if request.headers.get("If-Match", "").startswith("W/") else forward(self.minio, request)
        if request.method == "GET" and "ETag" in response.headers:
            response.headers["ETag"] = "W/" + response.headers["ETag"]
        return response


class Google(Store):
    headers, pause = {"Server": "UploadServer", "X-GUploader-UploadID": "1"}, 0.9

    def __init__(self, minio):
        super().__init__(minio)
        self.generations, self.numbers = {}, itertools.count(1)

    def respond(self, request):
        vendors = {name.lower().split("-")[1] for name in request.headers if name.lower().startswith("x-")}
        if vendors == {"amz", "goog"}:
            return Response.error(400, "ExcessHeaderValues")
        if "goog" in vendors and not self.is_signed(request):
            return Response.error(403, "SignatureDoesNotMatch")
        if request.method == "POST":
            return Response.error(400, "NotImplemented")
        if request.headers["x-goog-if-generation-match"] not in (None, self.generations.get(request.target, "0")):
            return CONFLICT
        del request.headers["If-Match"], request.headers["If-None-Match"]
        response = forward(self.minio, request)
        if request.method != "GET":
            self.generations[request.target] = str(next(self.numbers)) if request.method == "PUT" else "0"
        if "goog" in vendors and "ETag" in response.headers:
            response.headers["x-goog-generation"] = self.generations[request.target]
        return response

    @staticmethod
    def is_signed(request):
        pattern = r"GOOG4-HMAC-SHA256 Credential=[^/]+/(\S+/storage/goog4_request), SignedHeaders=(\S+), Signature=(\w+)"
        scope, names, signature = re.fullmatch(pattern, request.headers["Authorization"]).groups()
        path, _, query = request.target.partition("?")
        lines = [request.method, path, query, *(f"{name}:{request.headers[name]}" for name in names.split(";")), "", names]
        digest = hashlib.sha256("\n".join([*lines, hashlib.sha256(request.body).hexdigest()]).encode()).hexdigest()
        key = f"GOOG4{SECRET_KEY}".encode()
        for part in [*scope.split("/"), f"GOOG4-HMAC-SHA256\n{request.headers['x-goog-date']}\n{scope}\n{digest}"]:
            key = hmac.digest(key, part.encode(), "sha256")
        return key.hex() == signature

"""A conda channel with two tiny packages, served on loopback. It can also act as an HTTP proxy for itself."""

import base64
import contextlib
import hashlib
import io
import json
import tarfile
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import urlsplit

RABBITMQ = "rabbitmq-server-4.2.5-0.tar.bz2"
ERLANG = "erlang-27.3.4-0.tar.bz2"


def archive(name, version, files, depends=()):
    """Return a package's entry in the index, and its contents."""
    about = {"name": name, "version": version, "build": "0", "build_number": 0, "depends": list(depends)}
    about["subdir"] = "noarch"
    paths = [{"_path": path, "path_type": "hardlink"} for path in files]
    metadata = {"info/index.json": about, "info/paths.json": {"paths_version": 1, "paths": paths}}
    content = io.BytesIO()
    with tarfile.open(fileobj=content, mode="w:bz2") as tar:
        for path, text in (files | {path: json.dumps(value) for path, value in metadata.items()}).items():
            member = tarfile.TarInfo(path)
            member.size = len(text)
            member.mode = 0o755
            tar.addfile(member, io.BytesIO(text.encode()))
    data = content.getvalue()
    return about | {"size": len(data), "sha256": hashlib.sha256(data).hexdigest()}, data


def rabbitmq(version):
    files = {
        "lib/rabbitmq/sbin/rabbitmq-server": "#!/bin/sh\n",
        f"lib/rabbitmq/plugins/rabbit-{version}/ebin/rabbit.app": "",
    }
    return archive("rabbitmq-server", version, files, ["erlang", "perl"])


class Mirror(ThreadingHTTPServer):
    """``requests`` lists what was asked for. A package in ``stalls`` stops halfway until ``resume`` is set."""

    def __init__(self, tls=None):
        super().__init__(("127.0.0.1", 0), Handler)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_side=True)
        self.url = f"http{'s' * bool(tls)}://127.0.0.1:{self.server_port}"
        self.requests = []
        self.login = None
        self.stalls = set()
        self.resume = threading.Event()
        self.packages = {}
        self.add(*rabbitmq("4.2.5"))
        self.add(*rabbitmq("4.9.0"))  # newer than what the lab has been tried on
        self.add(*archive("perl", "5.32.1", {"bin/perl": ""}))
        self.add_erlang("exit 0")

    def add(self, entry, data):
        self.packages[f"{entry['name']}-{entry['version']}-0.tar.bz2"] = (entry, data)

    def add_erlang(self, script):
        self.add(*archive("erlang", "27.3.4", {"lib/erlang/bin/erl": f"#!/bin/sh\n{script}\n"}))

    def downloads(self, package):
        return sum(request.endswith(package) for request in self.requests)

    def file(self, path):
        """Return the contents of a file of the channel, or None."""
        if "/conda-forge/" not in path:
            return None
        name = path.rpartition("/")[2]
        if name == "repodata.json":
            entries = {file: entry for file, (entry, _) in self.packages.items()}
            return json.dumps({"packages": entries if "/noarch/" in path else {}}).encode()
        return self.packages[name][1] if name in self.packages else None


class Handler(BaseHTTPRequestHandler):
    def do_HEAD(self):
        self.send_headers()

    def do_GET(self):
        self.server.requests.append(self.path)
        content = self.send_headers()
        if self.path.rpartition("/")[2] in self.server.stalls:
            self.wfile.write(content[: len(content) // 2])
            self.server.resume.wait()
        else:
            self.wfile.write(content)

    def send_headers(self):
        content = self.server.file(urlsplit(self.path).path)
        status = 404 if content is None else 200
        if login := self.server.login:
            expected = f"Basic {base64.b64encode(login.encode()).decode()}"
            status = status if self.headers["Authorization"] == expected else 401
        content = content if status == 200 else b""
        self.send_response(status)
        self.send_header("Content-Length", str(len(content)))
        self.end_headers()
        return content

    def log_message(self, *_):
        pass


@contextlib.contextmanager
def serving(tls=None):
    with Mirror(tls) as mirror:
        threading.Thread(target=mirror.serve_forever, args=(0.02,), daemon=True).start()
        try:
            yield mirror
        finally:
            mirror.resume.set()
            mirror.shutdown()

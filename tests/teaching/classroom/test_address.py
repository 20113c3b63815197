"""``--address``, ``--certificate`` and ``--key``: what is accepted, what is refused, and a class that uses them."""

import contextlib
import ipaddress
import json
import random
import re
import socket
import ssl
import sys
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace
from urllib.parse import urlsplit

import pytest
import requests
import trustme
from cryptography import x509
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.serialization import pkcs12
from support.base.servers import Server, free_port, saying
from support.commands.command_line import labkit_here
from support.commands.terminal import Program
from test_class import CLASS, JOINED, STARTED, run_as

from labkit.commands.lessons import start_command
from labkit.commands.shared import address_option
from labkit.commands.teaching import class_command
from labkit.errors import UsageError
from labkit.setup import bootstrap
from labkit.setup.course_folder import COURSE_VARIABLE
from labkit.teaching.classroom import join_class, teacher_page, tls_proxy
from labkit.teaching.classroom.address import parse_address, with_port
from labkit.teaching.classroom.login_slips import write_slips
from labkit.teaching.classroom.own_certificate import load_certificate
from labkit.teaching.classroom.roster import Roster

NAME = "lab.example.edu"
NOW = datetime.now(UTC)
ROOT_CA = trustme.CA()
UNIVERSITY = ROOT_CA.create_child_ca()
TRUSTING = ssl.create_default_context(cadata=ROOT_CA.cert_pem.bytes().decode())


def issue(*names, **details):
    """Return the PEM blocks of a certificate from the university's intermediate CA."""
    issued = UNIVERSITY.issue_cert(*names, **details)
    leaf, intermediate = (block.bytes() for block in issued.cert_chain_pems)
    return SimpleNamespace(leaf=leaf, intermediate=intermediate, key=issued.private_key_pem.bytes())


GOOD = issue(NAME)
KEY = serialization.load_pem_private_key(GOOD.key, None)
LEAF = x509.load_pem_x509_certificate(GOOD.leaf)
PEM = serialization.Encoding.PEM
DER = serialization.Encoding.DER
PKCS8 = serialization.PrivateFormat.PKCS8
PLAIN = serialization.NoEncryption()
PASSPHRASE = serialization.BestAvailableEncryption(b"passphrase")


@pytest.fixture(autouse=True)
def only_this_machine(monkeypatch):
    """Listen on loopback, and never ask a name server."""
    resolve = socket.getaddrinfo

    def without_dns(host, *details, **more):
        if str(host).endswith("example.edu") or host in ("node", "work"):
            raise socket.gaierror
        return resolve(host, *details, **more)

    monkeypatch.setattr(socket, "getaddrinfo", without_dns)
    monkeypatch.setattr(tls_proxy, "ALL_INTERFACES", "127.0.0.1")
    monkeypatch.setattr(tls_proxy, "ALL_IPV6_INTERFACES", "::1")


def write(file, *blocks):
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_bytes(b"".join(blocks))
    return file


@contextlib.contextmanager
def proxy_at(address, home, certificate=None, answer=b"{}"):
    with Server(saying(200, answer)) as server:
        proxy = tls_proxy.TlsProxy(
            home, port=free_port(), inner=server.url, address=address, certificate=certificate
        )
        with contextlib.closing(proxy):
            yield proxy


def verify(proxy, context, name, host="127.0.0.1"):
    with socket.create_connection((host, proxy.port)) as connection:
        context.wrap_socket(connection, server_hostname=name).close()


@pytest.mark.parametrize(
    ("typed", "host"),
    [
        (" Lab.Example.EDU. ", NAME),
        ("192.0.2.7", "192.0.2.7"),
        ("[2001:DB8:0::1]", "2001:db8::1"),
        ("pc", "pc"),
    ],
)
def test_an_address_gets_its_usual_spelling(typed, host):
    assert parse_address(typed) == host


@pytest.mark.parametrize(
    "typed",
    [
        "",
        "0.0.0.0",
        "::",
        "192.168.1.300",
        "10.1",
        "fe80::1%eth0",
        "*.example.edu",
        "a b",
        "..",
        "-a",
        "a" * 64,
    ],
)
def test_an_address_that_nobody_could_open_is_refused(typed):
    with pytest.raises(UsageError, match=re.escape(repr(typed))):
        parse_address(typed)


@pytest.mark.parametrize("typed", [f"https://{NAME}:8000/", f"{NAME}:8000", f"{NAME}/", f"http://a:b@{NAME}"])
def test_for_a_url_the_error_suggests_its_host(typed):
    with pytest.raises(UsageError, match=f"--address {NAME}"):
        parse_address(typed)


@pytest.mark.parametrize("seed", range(5))
def test_any_text_is_refused_or_becomes_the_host_of_a_url(seed):
    dice = random.Random(seed)
    parts = [*"aZ09-_.:/[]%@ \n<é", "::", "lab", ".edu", "127.0.0.1", "https://", "xn--", "ffff"]
    accepted = 0
    for _ in range(2000):
        with contextlib.suppress(UsageError):
            host = parse_address("".join(dice.choices(parts, k=dice.randint(0, 6))))
            accepted += 1
            assert parse_address(host) == host
            assert re.fullmatch(r"[a-z0-9:][a-z0-9.:-]*", host)
            assert urlsplit(f"https://{with_port(host, 8000)}").hostname == host
    assert accepted > 50
    ip = ipaddress.IPv6Address(dice.getrandbits(126))
    assert parse_address(ip.exploded.upper()) == str(ip)


def test_only_a_name_that_does_not_resolve_gets_a_warning(capsys):
    for host in ("localhost", "192.0.2.7", NAME):
        address_option.warn_if_unknown(host)
        assert (host in capsys.readouterr().out) == (host == NAME)


@pytest.mark.parametrize("address", [NAME, "192.0.2.7", "node", f"{'a' * 60}.{NAME}"])
def test_the_generated_certificate_covers_the_address_and_is_kept(address, tmp_path):
    with proxy_at(address, tmp_path) as first, proxy_at(address, tmp_path) as second:
        assert urlsplit(first.url).hostname == address
        verify(second, ssl.create_default_context(cafile=first.authority), address)
    assert not (tmp_path / "node").exists(), "that is the broker's folder"


def test_a_laptop_joins_a_class_at_an_ipv6_address(tmp_path):
    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
    except OSError:
        pytest.skip("IPv6 is turned off")
    directions = {
        "name": "ada",
        "code": "abcdefgh",
        "authority": "PEM",
        "amqp": 5671,
        "management": 15671,
        "labs": [],
        "alone": "",
        "votes": "class",
    }
    with proxy_at("::1", tmp_path, answer=json.dumps(directions).encode()) as proxy:
        verify(proxy, ssl.create_default_context(cafile=proxy.authority), "::1", "::1")
        joined = join_class.join(proxy.url, "abcdefgh", proxy.fingerprint, tmp_path)
    assert urlsplit(joined["LABKIT_AMQP_URL"]).hostname == "::1"
    assert urlsplit(joined["LABKIT_MANAGEMENT_URL"]).port == 15671


@pytest.mark.parametrize("seed", range(8))
def test_a_chain_works_in_any_order_with_or_without_its_key(seed, tmp_path):
    dice = random.Random(seed)
    blocks = [GOOD.leaf, GOOD.intermediate, ROOT_CA.cert_pem.bytes(), "subject=Universität\n".encode()]
    key = write(tmp_path / "key.pem", GOOD.key)
    if seed % 2:
        blocks.append(GOOD.key)
        key = None
    dice.shuffle(blocks)
    file = write(tmp_path / "chain.pem", b"".join(blocks).replace(b"\n", dice.choice([b"\n", b"\r\n"])))
    certificate = load_certificate(file, key, NAME)
    assert certificate.key == (key or file)
    assert not certificate.is_self_signed
    with proxy_at(NAME, tmp_path, certificate) as proxy:
        verify(proxy, TRUSTING, NAME)


@pytest.mark.parametrize(
    ("name", "address", "covered"),
    [
        ("*.example.edu", NAME, True),
        ("*.example.edu", "example.edu", False),
        ("*.example.edu", f"a.{NAME}", False),
        ("192.0.2.7", "192.0.2.7", True),
        ("2001:db8::1", "2001:db8::1", True),
        (NAME, "192.0.2.7", False),
    ],
)
def test_a_certificate_covers_the_addresses_that_a_browser_accepts(name, address, covered, tmp_path):
    issued = issue(name)
    file = write(tmp_path / "both.pem", issued.key, issued.leaf)
    with contextlib.nullcontext() if covered else pytest.raises(UsageError, match=re.escape(name)):
        load_certificate(file, None, address)


def files_of(issued):
    return issued.leaf, issued.key


# The certificate's file, the key's file, and the facts in the error.
REFUSED = {
    "another key": (GOOD.leaf, issue(NAME).key, ["key.pem", "chain.pem", "match"]),
    "another type of key": (GOOD.leaf, issue(NAME, key_type=trustme.KeyType.RSA).key, ["key.pem", "match"]),
    "expired": (
        *files_of(issue(NAME, not_after=datetime(2020, 2, 3))),
        ["chain.pem", "expired", "2020-02-03"],
    ),
    "not yet valid": (*files_of(issue(NAME, not_before=NOW + timedelta(2))), [f"{NOW + timedelta(2):%F}"]),
    "another name": (*files_of(issue("www.example.edu")), ["chain.pem", NAME, "www.example.edu"]),
    "only a common name": (*files_of(issue("a@example.edu", common_name=NAME)), ["chain.pem", NAME]),
    "swapped": (GOOD.key, GOOD.leaf, ["chain.pem", "--key"]),
    "no key": (GOOD.leaf, GOOD.leaf, ["key.pem", "--key"]),
    "encrypted": (GOOD.leaf, KEY.private_bytes(PEM, PKCS8, PASSPHRASE), ["key.pem", "passphrase"]),
    "encrypted the old way": (
        GOOD.leaf,
        KEY.private_bytes(PEM, serialization.PrivateFormat.TraditionalOpenSSL, PASSPHRASE),
        ["key.pem", "passphrase"],
    ),
    "DER": (LEAF.public_bytes(DER), GOOD.key, ["chain.pem", "openssl x509"]),
    "a key in DER": (GOOD.leaf, KEY.private_bytes(DER, PKCS8, PLAIN), ["key.pem", "openssl pkey"]),
    "damaged": (GOOD.leaf[:100] + GOOD.leaf[200:], GOOD.key, ["chain.pem", "damaged"]),
}


@pytest.fixture
def refusal(monkeypatch, capsys):
    """A function that returns the error of ``labkit class``, which must come before the installation."""

    def run(*flags):
        assert labkit_here("class", "--allow-root", *map(str, flags)) == 2
        return capsys.readouterr().err

    monkeypatch.setattr(bootstrap, "ensure_environment", lambda *_, **__: pytest.fail("began to install"))
    return run


@pytest.mark.parametrize("case", REFUSED)
def test_a_certificate_that_cannot_work_is_refused_by_name(case, refusal, tmp_path):
    certificate, key, facts = REFUSED[case]
    files = [
        "--certificate",
        write(tmp_path / "chain.pem", certificate),
        "--key",
        write(tmp_path / "key.pem", key),
    ]
    error = refusal("--lan", "--address", NAME, *files).replace(str(tmp_path), "")
    assert [fact for fact in facts if fact not in error] == []
    assert "-----BEGIN" not in error


def test_a_pkcs12_file_gets_the_command_that_converts_it(refusal, tmp_path):
    file = write(
        tmp_path / "lab.pfx", pkcs12.serialize_key_and_certificates(b"lab", KEY, LEAF, None, PASSPHRASE)
    )
    assert "openssl pkcs12" in refusal("--lan", "--address", NAME, "--certificate", file)


@pytest.mark.parametrize(
    ("flags", "fact"),
    [
        (f"--address {NAME}", "--lan"),
        ("--certificate chain.pem --key key.pem", "--lan"),
        ("--lan --certificate chain.pem --key key.pem", "--address"),
        (f"--lan --address {NAME} --key key.pem", "--certificate"),
        (f"--lan --address {NAME} --certificate missing.pem", "missing.pem"),
        (f"--lan --address {NAME} --certificate labkit", "labkit isn't"),
    ],
)
def test_incomplete_options_are_refused(refusal, flags, fact):
    assert fact in refusal(*flags.split()).splitlines()[0]


def test_a_key_in_the_course_is_refused(refusal, tmp_path, monkeypatch):
    monkeypatch.setenv(COURSE_VARIABLE, str(tmp_path))
    file = write(tmp_path / "tls" / "both.pem", GOOD.leaf, GOOD.key)
    assert str(file) in refusal("--lan", "--address", NAME, "--certificate", file)


def test_a_self_signed_certificate_is_recognized_because_browsers_will_warn(tmp_path):
    builder = x509.CertificateBuilder(
        LEAF.subject, LEAF.subject, KEY.public_key(), 1, datetime(2020, 1, 1), datetime(2999, 1, 1)
    )
    builder = builder.add_extension(x509.SubjectAlternativeName([x509.DNSName(NAME)]), critical=False)
    pem = builder.sign(KEY, LEAF.signature_hash_algorithm).public_bytes(PEM)
    assert load_certificate(write(tmp_path / "both.pem", pem, GOOD.key), None, NAME).is_self_signed


@pytest.mark.parametrize(
    ("trusted", "host", "flags", "status"),
    [
        (True, "localhost", [], 0),
        (False, "localhost", [], 1),
        (True, "127.0.0.1", [], 1),
        (True, "localhost", ["--fingerprint", "AB:CD"], 1),
    ],
)
def test_join_needs_no_fingerprint_for_a_trusted_certificate(
    trusted, host, flags, status, tmp_path, monkeypatch
):
    issued = issue("localhost")
    file = write(tmp_path / "both.pem", issued.leaf, issued.intermediate, issued.key)
    if trusted:
        monkeypatch.setenv("SSL_CERT_FILE", str(write(tmp_path / "ca.pem", ROOT_CA.cert_pem.bytes())))
    monkeypatch.setattr("sys.stdin", SimpleNamespace(isatty=lambda: False))
    monkeypatch.setattr(join_class, "join", lambda *_: {})
    monkeypatch.setattr(start_command, "run", lambda _: 0)
    with proxy_at("localhost", tmp_path, load_certificate(file, None, "localhost")) as proxy:
        assert labkit_here("join", f"https://{host}:{proxy.port}", "abcdefgh", *flags) == status


def test_a_change_of_address_is_reported_once_with_both_addresses(tmp_path, capsys):
    def start(url):
        class_command._hand_out_codes(roster, SimpleNamespace(url=url, fingerprint=""))
        return re.findall(r"https://[\w.]+:\d+", capsys.readouterr().out)

    roster = Roster(tmp_path)
    roster.grow(1)
    first, moved, other_port = "https://192.0.2.7:8000", f"https://{NAME}:8000", f"https://{NAME}:8001"
    assert start(first) == []
    assert start(first) == []
    assert start(moved) == [first, moved]
    assert start(other_port) == [moved, other_port]
    assert start(other_port) == []


IN_A_TERMINAL = """
import pathlib, subprocess, sys
from IPython.display import JSON
def readable(file):
    try:
        return bool(pathlib.Path(file).read_text())
    except OSError:
        return False
shell = subprocess.run([sys.executable, "-m", "labkit", "shell"], input="labkit doctor", text=True, capture_output=True)
JSON({{"readable": [readable(file) for file in {files!r}], "status": shell.returncode, "doctor": shell.stdout}})
"""


@pytest.mark.own_broker
@pytest.mark.timeout(600)
@pytest.mark.filterwarnings("ignore::urllib3.exceptions.InsecureRequestWarning")
def test_a_learner_logs_in_by_name_with_the_universitys_certificate(rabbitmq, any_bubblewrap, tmp_path):
    roster = Roster(tmp_path / ".labkit" / "class")
    roster.grow(1)
    codes = {member.name: member.code for member in roster}
    slips = write_slips(roster, "https://192.0.2.7:8000", "AB:CD")
    # Sandboxes show a downloaded RabbitMQ, so this folder stands in for /etc.
    visible = tmp_path / ".labkit" / "rabbitmq-0"
    issued = issue("localhost")
    chain = write(visible / "chain.pem", issued.intermediate, issued.leaf)
    key = write(visible / "key.pem", issued.key)
    authority = str(write(tmp_path / "ca.pem", ROOT_CA.cert_pem.bytes()))
    flags = ["--lan", "--address", "LocalHost", "--certificate", chain, "--key", key, "--allow-root"]
    command = [sys.executable, "-c", CLASS, "--learners", 1, *flags]

    def page_of(name, path):
        with requests.Session() as browser:
            browser.get(f"{address}/hub/login", verify=authority, timeout=60)
            form = {"username": "code", "password": codes[name], "_xsrf": browser.cookies["_xsrf"]}
            browser.post(f"{address}/hub/login", data=form, verify=authority, timeout=60)
            headers = {"Sec-Fetch-Mode": "navigate"}
            page = browser.get(f"{address}/user/{name}/{path}", headers=headers, verify=authority, timeout=60)
        assert (page.status_code, page.url) == (200, f"{address}/user/{name}/{path}")
        return page.text

    with Program(*command, LABKIT_HOME=tmp_path, LABKIT_BROKER="node") as program:
        try:
            address = program.wait_for(r"running at (https://localhost:\d+)", STARTED)[1]
            fingerprint = program.wait_for("^  ([0-9A-F]{2}(:[0-9A-F]{2}){31})$")[1]
            program.wait_for(f"https://192.0.2.7:8000.*{address}")
            program.wait_for("All servers are ready", STARTED)

            assert "JupyterLab" in page_of("learner-01", "lab")
            for text in (slips.read_text("utf-8"), page_of("teacher", f"{teacher_page.PATH}/state")):
                assert address in text
                assert "fingerprint" not in text
            assert "warn" not in program.output

            joined = join_class.join(address, codes["learner-01"], fingerprint, tmp_path)
            with Program(sys.executable, "-c", JOINED, **joined) as lab:
                lab.wait_for(r"6 done at localhost:\d+")
                assert lab.end() == 0

            code = IN_A_TERMINAL.format(files=[str(chain), str(key)])
            found = run_as("learner-01", SimpleNamespace(address=address, codes=codes), code)
            assert found["readable"] == [True, "NOT sandboxed" in program.output]
            assert found["status"] == 0, found["doctor"]
            assert "kernel" in found["doctor"] and "Docker" not in found["doctor"]
        finally:
            program.interrupt()
            program.end(120)

"""TLS: the server at ``tls://`` addresses, and certificates that it cannot use."""

import socket
import ssl
import threading
from contextlib import suppress
from datetime import UTC, datetime
from pathlib import Path

import pytest

from workloadmanager.errors import InputError
from workloadmanager.server import Configuration, Gedis, Limits, check

from ..hosting import PING, TCP, Gate, command, say, word_of

CERTIFICATES = Path(__file__).parents[1] / "certificates"
OPTIONS = {
    "listen": ["tls://127.0.0.1:0"],
    "tls_certificate": CERTIFICATES / "certificate.pem",
    "tls_key": CERTIFICATES / "key.pem",
}


def encrypted(client, version=ssl.TLSVersion.TLSv1_3):
    """Encrypt the connection of a client, which knows the certificate."""
    context = ssl.create_default_context(cafile=CERTIFICATES / "certificate.pem")
    context.minimum_version = context.maximum_version = version
    client.socket = context.wrap_socket(client.socket, server_hostname="localhost")
    return client


def is_over(client):
    """Whether the server closes, with or without the words of TLS for what it makes of that."""
    try:
        while client.socket.recv(4096):
            pass
    except ConnectionError:
        return True
    return True


@pytest.mark.parametrize("version", [ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3], ids=str)
def test_calls_are_answered_encrypted(serve, connect, tmp_path, version):
    """Beside addresses without encryption; certificate and key may be in one file."""
    both = tmp_path / "both.pem"
    both.write_bytes(b"".join((CERTIFICATES / f"{name}.pem").read_bytes() for name in ("certificate", "key")))
    plain, secure = serve(listen=[TCP, *OPTIONS["listen"]], tls_certificate=both).addresses
    assert secure.startswith("tls://127.0.0.1:")
    client = encrypted(connect(secure), version)
    client.send(b"".join(say(f"{number:03}", 1000) for number in range(300)) + command("QUIT"))
    assert [word_of(client.reply())[:3] for _ in range(300)] == [f"{number:03}" for number in range(300)]
    assert (client.reply(), client.is_closed()) == (b"OK", True)
    assert connect(plain).ask(PING) == b"PONG"


@pytest.mark.parametrize("ends", [["tls"], ["tcp"], ["tls", "tcp"]], ids=" and ".join)
def test_a_client_that_ends_its_side_still_gets_its_encrypted_replies(host, connect, ends):
    manager = host(gedis=Gedis(**OPTIONS))
    gate = Gate(manager)
    client = connect(manager)
    incoming = ssl.MemoryBIO()
    outgoing = ssl.MemoryBIO()
    context = ssl.create_default_context(cafile=CERTIFICATES / "certificate.pem")
    tls = context.wrap_bio(incoming, outgoing, server_hostname="localhost")
    while not tls.version():
        try:
            tls.do_handshake()
        except ssl.SSLWantReadError:
            client.send(outgoing.read())
            incoming.write(client.socket.recv(65536))
    tls.write(say("wait") * 100)
    if "tls" in ends:
        with suppress(ssl.SSLWantReadError):
            tls.unwrap()
    client.send(outgoing.read())
    if "tcp" in ends:
        client.socket.shutdown(socket.SHUT_WR)
    assert encrypted(connect(manager)).ask(PING) == b"PONG"  # by now, the server has seen the end
    gate.open()
    while data := client.socket.recv(65536):
        incoming.write(data)
    replies = b""
    with suppress(ssl.SSLZeroReturnError):
        while text := tls.read():
            replies += text
    assert replies.count(b"wait") == 100


@pytest.mark.parametrize(
    ("certificate", "key", "path", "fragment"),
    [
        ("missing.pem", "key.pem", "gedis.tls_certificate", "cannot be read: No such file"),
        ("certificate.pem", "missing.pem", "gedis.tls_key", "cannot be read: No such file"),
        ("certificate.pem", ".", "gedis.tls_key", "cannot be read: Is a directory"),
        ("a\0b", "key.pem", "gedis.tls_certificate", "cannot be read: invalid file name"),
        ("key.pem", "key.pem", "gedis.tls_certificate", "both must be PEM files that match"),
        ("certificate.pem", "other_key.pem", "gedis.tls_certificate", "both must be PEM files that match"),
        ("certificate.pem", "locked_key.pem", "gedis.tls_certificate", "the key must have no passphrase"),
    ],
)
def test_a_certificate_that_cannot_be_used_says_why(serve, certificate, key, path, fragment):
    """Nobody is asked for a passphrase."""
    with pytest.raises(InputError) as refusal:
        serve(**{**OPTIONS, "tls_certificate": CERTIFICATES / certificate, "tls_key": CERTIFICATES / key})
    assert refusal.value.path == path
    assert fragment in refusal.value.message


def test_the_end_of_a_certificate_is_told_in_time(host, log):
    """By health, metrics and the log. That of the tests ends with the year 2119."""
    end = datetime(2120, 1, 1, tzinfo=UTC).timestamp()
    days = 15
    manager = host(gedis=Gedis(**OPTIONS), clock=lambda: end - days * 86400)

    def certificate():
        (found,) = (check for check in manager.health().checks if check.name == "certificate")
        return str(found.state), found.sentence.partition(":")[0]

    assert certificate() == ("ok", "the TLS certificate is valid until 2120-01-01 00")
    days = 1
    assert certificate() == ("warning", "the TLS certificate expires in 1 day")
    assert log.wait_for("the TLS certificate expires in 1 day")
    days = 0
    assert certificate() == ("warning", "the TLS certificate has expired")
    assert f"workloadmanager_certificate_expires_seconds {end / 1e9}e+09" in manager.metrics()


def test_a_check_of_the_configuration_finds_an_expired_certificate(log):
    expired = {"tls_certificate": CERTIFICATES / "expired.pem", "tls_key": CERTIFICATES / "key.pem"}
    check(Configuration(listen=OPTIONS["listen"][0], **expired))
    assert "the TLS certificate has expired" in log.lines[-1]


def test_new_connections_get_a_renewed_certificate(host, connect, log, tmp_path):
    """One that cannot be used is reported, and changes nothing; open connections go on."""
    files = {"tls_certificate": tmp_path / "certificate.pem", "tls_key": tmp_path / "key.pem"}

    def renew(certificate, key):
        for path, name in zip(files.values(), (certificate, key), strict=True):
            new = tmp_path / "new"
            new.write_bytes((CERTIFICATES / name).read_bytes())
            new.chmod(0o600)
            new.replace(path)

    def shown():
        host, _, port = manager.addresses[0].removeprefix("tls://").rpartition(":")
        return ssl.get_server_certificate((host, int(port)))

    def certificate():
        (found,) = (check for check in manager.health().checks if check.name == "certificate")
        return found.sentence

    renew("expired.pem", "key.pem")
    manager = host(gedis=Gedis(listen="tls://127.0.0.1:0", **files))
    assert "has expired" in certificate()
    renew("expired.pem", "other_key.pem")
    assert log.wait_for("the renewed TLS certificate is not used")
    assert "PEM files" in certificate()
    assert shown() == (CERTIFICATES / "expired.pem").read_text()
    renew("certificate.pem", "key.pem")
    assert log.wait_for("new connections get the renewed TLS certificate")
    assert "is valid until 2120" in certificate()
    assert encrypted(connect(manager)).ask(PING) == b"PONG"


def test_who_does_not_encrypt_is_disconnected(serve, connect):
    """At once, or after the time for half a command; others are let in meanwhile, and a stop waits for nobody."""
    server = serve(**OPTIONS, limits=Limits(request_seconds=1))
    plain, silent = connect(server), connect(server)
    plain.send(PING)
    assert is_over(plain)
    served = encrypted(connect(server))
    assert served.ask(PING) == b"PONG"
    served.close()
    assert is_over(silent)
    last = connect(server)
    server.stop()
    assert is_over(last)


def test_who_comes_when_there_are_too_many_is_disconnected(serve, connect):
    """At once: otherwise the client would wait for the server's part of the handshake."""
    server = serve(**OPTIONS, limits=Limits(maximum_connections=1))
    first = encrypted(connect(server.addresses[0]))
    with pytest.raises((ssl.SSLError, ConnectionError)):
        encrypted(connect(server.addresses[0]))
    assert first.ask(PING) == b"PONG"


def test_a_stop_answers_what_is_in_flight_encrypted(serve, connect, gate, log):
    """And ends the encryption in order; who has just left is not waited for."""
    server = serve(**OPTIONS)
    client, idle, left = (encrypted(connect(server)) for _ in range(3))
    assert [idle.ask(PING), left.ask(PING)] == [b"PONG"] * 2
    client.send(say("wait"))
    gate.entered()
    left.close()
    stopping = threading.Thread(target=server.stop)
    stopping.start()
    assert idle.is_closed()
    idle.close()
    gate.open()
    assert (word_of(client.reply()), client.is_closed()) == ("wait", True)
    client.close()
    stopping.join(30)
    assert not any("did not end" in line for line in log.lines)


def test_the_oldest_versions_of_tls_are_not_spoken(serve, connect):
    client = connect(serve(**OPTIONS))
    # A greeting of TLS 1.0 that offers one old cipher; a context of today's library would not make it.
    hello = bytes.fromhex("0301" + "00" * 32 + "00" + "0002" + "002f" + "01" + "00")
    handshake = b"\x01" + len(hello).to_bytes(3) + hello
    client.send(b"\x16\x03\x01" + len(handshake).to_bytes(2) + handshake)
    assert client.socket.recv(4096)[:1] != b"\x16"  # no greeting comes back
    assert is_over(client)

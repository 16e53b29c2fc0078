"""What a gateway makes of an authority's refusal in Caddy's log."""

import json
from datetime import UTC, datetime, timedelta

import pytest
from cryptography import x509
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.serialization import Encoding

from workloadmanager.client.agent._types import MAX_MESSAGE_LENGTH
from workloadmanager.node.gateway._caddy_log import CaddyLog, advise_on_refusal
from workloadmanager.node.gateway._certificates import find_near_end

NAME = "choir.grid.example"


def log_refusal(home, reason, moment):
    error = f"HTTP 429 urn:ietf:params:acme:error:{reason}"
    entry = {"ts": moment.timestamp(), "logger": "tls.renew", "identifier": NAME, "error": error}
    (home / "caddy.log").write_text(json.dumps(entry) + "\n")


def test_the_link_that_ends_a_pause_is_reported_whole_and_nobody_is_told_to_wait(tmp_path):
    link = f"https://portal.authority.example/sfe/v1/unpause?jwt={'a-B_1.' * 70}z"
    detail = f"{'Your account is paused. ' * 9}Please visit: {link} (ca=x)"
    log_refusal(tmp_path, f"rateLimited - {detail}", datetime.now(UTC))
    reason = CaddyLog(tmp_path).find_refusal(NAME, since=0)
    assert f" {link} " in reason
    assert len(reason) < MAX_MESSAGE_LENGTH * 0.6
    assert advise_on_refusal(reason).endswith("open that link")


@pytest.mark.parametrize(("age", "refused_at", "warns"), [(61, 61, True), (61, -1, False), (77, -1, True)])
def test_the_first_refused_renewal_warns_but_no_refusal_from_before_the_certificate(tmp_path, age, refused_at, warns):
    issued = datetime.now(UTC) - timedelta(days=age)
    key = Ed25519PrivateKey.generate()
    builder = x509.CertificateBuilder(x509.Name([]), x509.Name([]), key.public_key(), 1)
    certificate = builder.not_valid_before(issued).not_valid_after(issued + timedelta(days=90)).sign(key, None)
    file = tmp_path / f"caddy/certificates/authority/{NAME}/{NAME}.crt"
    file.parent.mkdir(parents=True)
    file.write_bytes(certificate.public_bytes(Encoding.PEM))
    log_refusal(tmp_path / "caddy", "dns - no such name", issued + timedelta(days=refused_at))
    assert bool(find_near_end(tmp_path, NAME)) == warns

"""Rule sets as distributions and tools write them. What the doctor says of each is compared with real connections.

Debian's programs write their own rules here. The others are written down from what their projects ship.
"""

import subprocess
from typing import NamedTuple

import pytest
from support.machines.firewalls import (
    EVERYBODY,
    OFFICE,
    OFFICE_6,
    PRIVATE_PORT,
    SSH,
    STRANGER,
    STRANGER_6,
    start_server,
)
from support.machines.hosts import NEAR
from support.programs import require_programs
from support.waiting import until

from workloadmanager.host import CheckState
from workloadmanager.node.doctor._machine import check_firewall
from workloadmanager.node.firewalls._openings import FirewallOpenings, RequiredTraffic, find_blockages

pytestmark = pytest.mark.node

VISITORS = {OFFICE, OFFICE_6}
OWN_ADDRESS = f"{NEAR}.2"
ALL_IS_WELL = "no firewall of this machine blocks containers or their visitors"
NOT_CLEAR = "it is not clear from its rules whether the firewall blocks TCP 2222"
RELEASED_RULE = "-p tcp --dport 2222 -j ACCEPT -m comment --comment 'workloadmanager: TCP 2222'"


def iptables(rules):
    """Commands for both versions of IP, in which ``{stranger}`` and ``{icmp}`` stand for what differs."""
    versions = (("iptables", STRANGER, "icmp"), ("ip6tables", STRANGER_6, "ipv6-icmp"))
    return "".join(
        f"{program} {rule.format(stranger=stranger, icmp=icmp)}\n"
        for program, stranger, icmp in versions
        for rule in rules.strip().splitlines()
    )


def nft(text):
    return f"nft -f - <<'END'\n{text}\nEND\n"


def nft_input(rules):
    start = "type filter hook input priority 0; policy drop; meta l4proto ipv6-icmp accept"
    return nft(f"table inet filter {{ chain input {{ {start}; {rules}; }}; }}")


BAN = iptables("-I INPUT -s {stranger} -j DROP")
NFT_BAN = nft(f"""
insert rule inet filter input ip saddr {STRANGER} drop
insert rule inet filter input ip6 saddr {STRANGER_6} drop""")
DEBIANS_EXAMPLE = "nft -f /usr/share/doc/nftables/examples/workstation.nft\n"
ARCH = nft("""
table inet filter {
    chain input {
        type filter hook input priority filter; policy drop
        ct state invalid drop
        ct state { established, related } accept
        iif lo accept
        ip protocol icmp accept
        meta l4proto ipv6-icmp accept
        tcp dport ssh accept
        pkttype host limit rate 5/second counter reject with icmpx type admin-prohibited
        counter
    }
    chain forward { type filter hook forward priority filter; policy drop; }
}""")
NIXOS = nft("""
table inet filter {
    chain rpfilter {
        type filter hook prerouting priority mangle + 10; policy drop
        meta nfproto ipv4 udp sport . udp dport { 68 . 67, 67 . 68 } accept
        fib saddr . mark . iif oif exists accept
    }
    chain input {
        type filter hook input priority filter; policy drop
        iifname { lo } accept
        ct state vmap { invalid : drop, established : accept, related : accept, new : jump allow }
        tcp flags syn / fin,syn,rst,ack log level info prefix "refused connection: "
    }
    chain allow {
        tcp dport { 22 } accept
        icmp type echo-request accept
        icmpv6 type != { nd-redirect, 139 } accept
        ip6 daddr fe80::/64 udp dport 546 accept
    }
}""")
RHEL = iptables("""
-A INPUT -m state --state RELATED,ESTABLISHED -j ACCEPT
-A INPUT -p {icmp} -j ACCEPT
-A INPUT -i lo -j ACCEPT
-A INPUT -p tcp -m state --state NEW -m tcp --dport 22 -j ACCEPT
-A INPUT -j REJECT
-A FORWARD -j REJECT""")
ORACLE = f"""{RHEL}
iptables -I INPUT 4 -p udp --sport 123 -j ACCEPT
iptables -N InstanceServices
iptables -A OUTPUT -d 169.254.0.0/16 -j InstanceServices
iptables -A InstanceServices -d 169.254.2.0/24 -p tcp -m owner --uid-owner 0 -m tcp --dport 3260 -j ACCEPT
iptables -A InstanceServices -d 169.254.0.0/16 -p tcp -m tcp -j REJECT --reject-with tcp-reset
iptables -A InstanceServices -d 169.254.0.0/16 -p udp -m udp -j REJECT
"""
STATEFUL = iptables("""
-N TCP
-N UDP
-P INPUT DROP
-P FORWARD DROP
-A INPUT -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
-A INPUT -i lo -j ACCEPT
-A INPUT -m conntrack --ctstate INVALID -j DROP
-A INPUT -p {icmp} -j ACCEPT
-A INPUT -p udp -m conntrack --ctstate NEW -j UDP
-A INPUT -p tcp --syn -m conntrack --ctstate NEW -j TCP
-A INPUT -p udp -j REJECT
-A INPUT -p tcp -j REJECT --reject-with tcp-reset
-A INPUT -j REJECT
-t raw -I PREROUTING -m rpfilter --invert -j DROP
-A TCP -p tcp --dport 22 -j ACCEPT
-I TCP -s {stranger} -j DROP""")
HER_OPENING = iptables("-A TCP -p tcp --dport 2222 -j ACCEPT")
AGAINST_SCANS = iptables("""
-I TCP -p tcp -m recent --rcheck --seconds 60 --hitcount 15 --name SCAN -j REJECT --reject-with tcp-reset
-R INPUT 8 -p tcp -m recent --set --name SCAN -j REJECT --reject-with tcp-reset""")
TAILSCALE = """
iptables -N ts-input; iptables -N ts-forward; iptables -I INPUT -j ts-input; iptables -I FORWARD -j ts-forward
iptables -A ts-input -s 100.101.102.103 -i lo -j ACCEPT
iptables -A ts-input -s 100.115.92.0/23 ! -i tailscale0 -j RETURN
iptables -A ts-input -s 100.64.0.0/10 ! -i tailscale0 -j DROP
iptables -A ts-input -i tailscale0 -j ACCEPT
iptables -A ts-input -p udp --dport 41641 -j ACCEPT
iptables -A ts-forward -i tailscale0 -j MARK --set-xmark 0x40000/0xff0000
iptables -A ts-forward -m mark --mark 0x40000/0xff0000 -j ACCEPT
iptables -A ts-forward -s 100.64.0.0/10 -o tailscale0 -j DROP
iptables -A ts-forward -o tailscale0 -j ACCEPT
"""
TAILSCALE_WITH_NFT = nft("""
table ip filter {
    chain ts-input {
        iifname "lo*" ip saddr 100.101.102.103 counter accept
        iifname != "tailscale0*" ip saddr 100.115.92.0/23 counter return
        iifname != "tailscale0*" ip saddr 100.64.0.0/10 counter drop
        iifname "tailscale0*" counter accept
        udp dport 41641 counter accept
    }
    chain ts-forward {
        iifname "tailscale0*" counter meta mark set meta mark & 0xffff04ff | 0x400
        meta mark & 0xff00 == 0x400 counter accept
        oifname "tailscale0*" ip saddr 100.64.0.0/10 counter drop
        oifname "tailscale0*" counter accept
    }
}
insert rule ip filter INPUT counter jump ts-input
insert rule ip filter FORWARD counter jump ts-forward""")
CROWDSEC = nft(f"""
table ip crowdsec {{
    set blacklists {{ type ipv4_addr; flags timeout; elements = {{ {STRANGER} timeout 4h }}; }}
    chain input {{ type filter hook input priority -10; ip saddr @blacklists counter drop; }}
}}
table ip6 crowdsec6 {{
    set blacklists {{ type ipv6_addr; flags timeout; elements = {{ {STRANGER_6} timeout 4h }}; }}
    chain input {{ type filter hook input priority -10; ip6 saddr @blacklists counter drop; }}
}}""")
CROWDSEC_WITH_IPSET = f"""
ipset create crowdsec hash:net timeout 300; ipset add crowdsec {STRANGER}
ipset create crowdsec6 hash:net timeout 300 family inet6; ipset add crowdsec6 {STRANGER_6}
iptables -I INPUT -m set --match-set crowdsec src -j DROP
ip6tables -I INPUT -m set --match-set crowdsec6 src -j DROP
"""
UFW = f"ufw limit 22/tcp; ufw deny from {STRANGER}; ufw deny from {STRANGER_6}\n"
FIREWALLD = f"""
firewall-cmd --add-rich-rule='rule family=ipv4 source address={STRANGER} reject'
firewall-cmd --add-rich-rule='rule family=ipv6 source address={STRANGER_6} reject'
"""


def start_fail2ban(action):
    def start(host):
        require_programs("fail2ban-client")
        host.run("sh", "-ec", "mkdir /run/fail2ban; touch /run/auth.log; rm -f /etc/fail2ban/jail.d/*")
        jail = f"[sshd]\nenabled = true\nport = ssh,2222\nlogpath = /run/auth.log\nbanaction = {action}\n"
        host.run("tee", "/etc/fail2ban/jail.local", input=jail)
        host.start("fail2ban-server", "-f", "--logtarget", "/run/fail2ban/log", stdout=subprocess.DEVNULL)
        until(lambda: "sshd" in host.run("fail2ban-client", "status", check=False), "the start of fail2ban")
        host.run("fail2ban-client", "set", "sshd", "banip", STRANGER, STRANGER_6)
        until(lambda: STRANGER_6 in host.run("nft", "list", "ruleset"), "the ban")

    return start


def start_docker(host):
    require_programs("dockerd")
    host.start("dockerd", "--storage-driver=vfs", stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    until(lambda: "-i docker0 ! -o docker0 -j ACCEPT" in host.run("iptables-save"), "the rules of Docker")
    until(lambda: "-j DOCKER-USER" in host.run("iptables-save"), "the last rules of Docker")


class RuleSet(NamedTuple):
    """Each has banned the stranger."""

    script: str
    firewall: str = "none"
    program: object = None
    is_open: bool = False  # before the node adds a rule


def quick(*arguments, **options):
    rules = RuleSet(*arguments, **options)
    return pytest.param(rules.firewall, rules)


def slow(*arguments, **options):
    rules = RuleSet(*arguments, **options)
    return pytest.param(rules.firewall, rules, marks=pytest.mark.long)


RULE_SETS = {
    "Debian's nftables.conf": slow(f"nft -f /etc/nftables.conf\n{NFT_BAN}", is_open=True),
    "Debian's example for a workstation": slow(DEBIANS_EXAMPLE + NFT_BAN),
    "Arch's nftables.conf": quick(ARCH + NFT_BAN),
    "NixOS": slow(NIXOS + NFT_BAN),
    "RHEL's iptables-services": slow(RHEL + BAN),
    "Oracle Cloud": slow(ORACLE + BAN),
    "the Arch wiki": slow(STATEFUL),
    "the Arch wiki, with her own opening": quick(STATEFUL + HER_OPENING, is_open=True),
    "the Arch wiki, against scans": slow(STATEFUL + AGAINST_SCANS),
    "ufw": slow(UFW, "ufw"),
    "ufw that rejects": slow(f"ufw default reject; ufw default deny outgoing; {UFW}", "ufw"),
    "firewalld": slow(FIREWALLD, "firewalld"),
    "fail2ban with iptables": slow(RHEL, "files", start_fail2ban("iptables-multiport")),
    "fail2ban with nftables": slow(ARCH, "files", start_fail2ban("nftables")),
    "Tailscale with iptables": slow(UFW + TAILSCALE, "ufw"),
    "Tailscale with nftables": quick(RHEL + BAN + TAILSCALE_WITH_NFT),
    "Tailscale with nftables, and ufw": slow(UFW + TAILSCALE_WITH_NFT, "ufw"),
    "Docker": slow(BAN, "files", start_docker, is_open=True),
    "Docker and ufw": slow(UFW, "ufw", start_docker),
    "CrowdSec with nftables": slow(ARCH + CROWDSEC),
    "CrowdSec with ipset": slow(RHEL + CROWDSEC_WITH_IPSET),
}


@pytest.fixture
def firewall():
    return "none"


@pytest.fixture
def server(podman, firewall, tmp_path, monkeypatch):  # noqa: ARG001 - it stands for root
    with start_server(firewall, tmp_path, monkeypatch) as server:
        yield server


def ask_doctor(server, needs=SSH):
    with server.host.network():
        return check_firewall(needs)


@pytest.mark.parametrize(("firewall", "rules"), RULE_SETS.values(), ids=RULE_SETS)
def test_visitors_get_in_exactly_if_the_doctor_says_so_and_nobody_who_is_banned(server, rules):
    def check(*, is_open):
        expected = VISITORS if is_open else set()
        assert server.list_admitted(expected) == expected
        doctor = ask_doctor(server)
        assert doctor.sentence.startswith(ALL_IS_WELL if is_open else "the firewall blocks TCP 2222")
        assert is_open or "--open-firewall" in doctor.next

    server.type(rules.script)
    if rules.program:
        rules.program(server.host)
    check(is_open=rules.is_open)
    server.open_ports()
    check(is_open=True)
    assert rules.is_open or not server.list_admitted(port=PRIVATE_PORT)

    with_containers = SSH._replace(has_containers=True, nameserver="127.0.0.53")
    with server.host.network():
        FirewallOpenings().sync(with_containers)
        assert check_firewall(with_containers).sentence == ALL_IS_WELL
        FirewallOpenings().sync(RequiredTraffic(has_containers=False))
    check(is_open=rules.is_open)


def choose(*scripts):
    """The first one runs in CI."""
    return [scripts[0], *(pytest.param(script, marks=pytest.mark.long) for script in scripts[1:])]


def name_case(script):
    return script.strip().splitlines()[-2 if "END" in script else -1][-70:]


CLOSED = iptables("-P INPUT DROP\n-A INPUT -p {icmp} -j ACCEPT")


@pytest.mark.parametrize(
    "script",
    choose(
        CLOSED + iptables("-A INPUT -p tcp --syn -j REJECT"),
        CLOSED + f"iptables -A INPUT -d {OWN_ADDRESS} -j DROP",
        CLOSED + iptables("-A INPUT -m addrtype --dst-type LOCAL -m pkttype --pkt-type unicast -j REJECT"),
        CLOSED + iptables("-A INPUT -p tcp --sport 1024:65535 -m limit --limit 100/s -j REJECT"),
        CLOSED + iptables("-A INPUT -p tcp ! --syn -j DROP\n-A INPUT -p tcp -m connlimit --connlimit-above 99 -j DROP"),
        nft_input("tcp flags syn fib daddr type local reject"),
        nft_input(f"ip daddr {NEAR}.0/24 drop; meta nfproto ipv6 drop"),
        nft_input("limit rate over 100/second drop; ip protocol tcp reject; ip6 nexthdr tcp reject"),
    ),
    ids=name_case,
)
def test_a_port_is_opened_before_a_last_refusal_whose_condition_all_visitors_meet(server, script):
    server.type(script + "\n" + BAN)
    server.open_ports()
    assert server.list_admitted(VISITORS) == VISITORS
    assert ask_doctor(server).sentence == ALL_IS_WELL


@pytest.mark.parametrize(
    "script",
    choose(
        ARCH + f"nft add rule inet filter input ip saddr {STRANGER} drop",
        RHEL + iptables("-I INPUT -p tcp --syn -j REJECT"),
        iptables("-t raw -A PREROUTING -p tcp --dport 2222 -j DROP"),
        iptables("-A INPUT -p tcp --syn --dport 2222 -j DROP"),
        iptables("-A OUTPUT -p tcp ! --sport 22 -j DROP"),
        nft_input("meta l4proto . th dport { tcp . 22, udp . 2222 } accept; tcp dport 2222 reject"),
    ),
    ids=name_case,
)
def test_where_an_opening_would_override_her_or_not_help_the_doctor_says_that_the_port_is_blocked(server, script):
    server.type(script)
    server.open_ports()
    assert STRANGER not in server.list_admitted()
    assert "change your own rules for TCP 2222" in ask_doctor(server).next


@pytest.mark.parametrize(
    "script",
    choose(
        CLOSED + iptables("-A INPUT -m length --length 0:100 -j DROP"),
        CLOSED + iptables("-A INPUT -m length --length 0:100 -p tcp --dport 2222 -j ACCEPT"),
        CLOSED + iptables("-A INPUT -p tcp -j NFQUEUE"),
        f"ip address add {NEAR}.77/24 dev eth0; iptables -A INPUT -d {NEAR}.77 -j DROP",
        nft_input("tcp dport > 2000 accept"),
    ),
    ids=name_case,
)
def test_where_the_rules_cannot_be_evaluated_the_doctor_says_so_and_nothing_counts_as_blocked(server, script):
    server.type(script)
    admitted = server.list_admitted()
    server.open_ports()
    assert ask_doctor(server).state is CheckState.warning
    assert ask_doctor(server).sentence.startswith(NOT_CLEAR)
    assert admitted or not server.list_admitted()
    with server.host.network():
        assert find_blockages(SSH) == []


def test_the_doctor_names_a_port_that_only_some_visitors_reach(server):
    server.type(f"iptables -A INPUT ! -s {OFFICE} -p tcp --dport 2222 -j DROP")
    assert server.list_admitted(EVERYBODY - {STRANGER}) == EVERYBODY - {STRANGER}
    doctor = ask_doctor(server)
    assert (doctor.state, doctor.sentence) == (
        CheckState.ok,
        "your rules let only some visitors reach TCP 2222 (in iptables)",
    )


@pytest.mark.long
def test_a_rule_that_an_earlier_release_has_added_behind_a_refusal_is_moved(server):
    server.type(CLOSED + iptables(f"-A INPUT -p tcp --syn -j REJECT\n-A INPUT {RELEASED_RULE}"))
    assert not server.list_admitted()
    server.open_ports()
    assert server.list_admitted(EVERYBODY) == EVERYBODY


@pytest.mark.long
def test_a_rule_that_an_earlier_release_has_added_with_nft_beside_tailscale_is_removed(server):
    released = 'insert rule ip filter INPUT tcp dport 2222 accept comment "workloadmanager: TCP 2222"'
    server.type(RHEL + TAILSCALE_WITH_NFT + nft(released))
    assert server.list_admitted({OFFICE, STRANGER}) == {OFFICE, STRANGER}
    with server.host.network():
        FirewallOpenings().sync(RequiredTraffic(has_containers=False))
    assert not server.list_admitted()


@pytest.mark.long
def test_a_limit_that_only_iptables_shows_holds_beside_tailscale(server):
    limit = f"iptables -I INPUT -s {OFFICE} -p tcp -m multiport --dports 22,2222 -j ACCEPT\n"
    server.type(RHEL + limit + TAILSCALE_WITH_NFT)
    server.open_ports()
    assert server.list_admitted({OFFICE}) == {OFFICE}

"""Limits the bandwidth of a customer network, with a token bucket on each interface by which its packets leave."""

from collections.abc import Iterable

from ..system._process import enter_netns, ip, run

_MIN_BURST = 65_536  # bytes


def limit_bandwidth(bandwidth: int, host_veth: str, netns_path: str, interfaces: Iterable[str]) -> None:
    """Set the limit in kbit/s, or remove it with 0. The host's veth gets it first and loses it last, as its sign."""
    if bandwidth:
        burst = max(bandwidth * 1000 // 8 // 100, _MIN_BURST)  # the bytes of 10 ms
        bucket = f"root tbf rate {bandwidth}kbit burst {burst} latency 50ms"
        _run_tc([f"qdisc replace dev {host_veth} {bucket}"])
        with enter_netns(netns_path):
            _run_tc(f"qdisc replace dev {name} {bucket}" for name in interfaces)
    elif _is_limited(host_veth):
        with enter_netns(netns_path):
            _run_tc(f"qdisc delete dev {name} root" for name in interfaces if _is_limited(name))
        _run_tc([f"qdisc delete dev {host_veth} root"])


def _is_limited(interface: str) -> bool:
    return " qdisc tbf " in ip(f"link show dev {interface}")


def _run_tc(commands: Iterable[str]) -> None:
    try:
        run("tc", "-batch", "-", stdin="".join(f"{command}\n" for command in commands))
    except RuntimeError as error:
        raise RuntimeError(f"its node cannot set the limit of its bandwidth: {error}") from error

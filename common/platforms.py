"""Which images a node's processor runs. The plan, the pull and the node's last check all ask here.

As under Docker, an image's index decides, whatever the settings of its entries say. A platform is written as
``arm64``, or with a level of amd64, as ``amd64/v2``.
"""

import platform
from collections.abc import Collection
from functools import cache
from pathlib import Path

ARCHITECTURE = {"x86_64": "amd64", "aarch64": "arm64", "armv7l": "arm"}.get(platform.machine(), platform.machine())
"""That of this machine, as images name it."""

_ALSO_RUNS = {"amd64": ["386"], "arm64": ["arm"]}
_AMD64_LEVELS = {
    "amd64/v1": {"lm"},
    "amd64/v2": {"cx16", "lahf_lm", "popcnt", "pni", "sse4_1", "sse4_2", "ssse3"},
    "amd64/v3": {"abm", "avx", "avx2", "bmi1", "bmi2", "f16c", "fma", "movbe", "xsave"},
    "amd64/v4": {"avx512bw", "avx512cd", "avx512dq", "avx512f", "avx512vl"},
}
"""The flags of /proc/cpuinfo that each level needs, beside those of the levels before it."""


@cache
def read_levels() -> tuple[str, ...]:
    """Return the levels of amd64 that the processor of this machine has. Its node offers them as features."""
    lines = Path("/proc/cpuinfo").read_text("ascii", "replace").splitlines()
    flags = next((line.split() for line in lines if line.startswith("flags")), [])
    levels = []
    for level, needed in _AMD64_LEVELS.items():
        if not needed.issubset(flags):
            break
        levels.append(level)
    return tuple(levels)


def list_platforms(architecture: str, features: Collection[str]) -> list[str]:
    """Return the platforms that a node runs, in the order in which it looks for them in an index."""
    levels = [level for level in reversed(_AMD64_LEVELS) if level in features]
    return [architecture, *levels, *_ALSO_RUNS.get(architecture, ())]


def name_platform(architecture: str, variant: str) -> str:
    """Return the platform of an entry of an index. Other variants than the higher levels of amd64 do not count."""
    level = f"{architecture}/{variant}"
    return level if level in _AMD64_LEVELS and variant != "v1" else architecture

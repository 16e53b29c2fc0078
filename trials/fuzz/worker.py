"""The process that fuzzes one target: ``python -m fuzz.worker TARGET [options of libFuzzer] [folders]``."""

import logging
import resource
import sys
from importlib import import_module
from random import Random

import atheris

MAX_MEMORY = 4 * 1024**3
"""The memory limit of the process in bytes, as libFuzzer checks the use only from time to time."""


def mutator(mutated):
    """Return a mutator of inputs. Half of the time it uses that of the target, otherwise it changes bytes."""

    def mutate(data, longest, seed):
        random = Random(seed)  # noqa: S311 - it has to be repeatable
        made = mutated(data, random) if random.random() < 0.5 else data
        return atheris.Mutate(data, longest) if made == data or len(made) > longest else made

    return mutate


if __name__ == "__main__":
    name, *options = sys.argv[1:]
    resource.setrlimit(resource.RLIMIT_AS, (MAX_MEMORY, MAX_MEMORY))
    logging.basicConfig(level=logging.ERROR)  # the log of an actor explains a finding
    with atheris.instrument_imports(include=["workloadmanager"]):
        target = import_module(f"fuzz.{name}")
    more = {"custom_mutator": mutator(target.mutated)} if hasattr(target, "mutated") else {}
    atheris.Setup([sys.argv[0], *options], target.TestOneInput, **more)
    atheris.Fuzz()

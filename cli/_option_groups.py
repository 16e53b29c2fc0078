"""Lets a command with many options declare them as the fields of a dataclass."""

from collections.abc import Callable
from inspect import signature
from typing import Any


def with_option_group(function: Callable[..., None]) -> Callable[..., None]:
    """Give a command an option for each field of the class of its argument ``typed``, which gets them together."""
    own = signature(function, eval_str=True)
    group_class = own.parameters["typed"].annotation
    together = signature(group_class, eval_str=True).parameters

    def flat(**given: Any) -> None:  # noqa: ANN401 - typer has converted them
        typed = group_class(**{name: given.pop(name) for name in together})
        function(**given, typed=typed)

    groups = (together.values() if name == "typed" else [parameter] for name, parameter in own.parameters.items())
    parameters = [parameter for group in groups for parameter in group]
    flat.__doc__ = function.__doc__
    flat.__annotations__ = {parameter.name: parameter.annotation for parameter in parameters}
    vars(flat)["__signature__"] = own.replace(parameters=parameters)
    return flat

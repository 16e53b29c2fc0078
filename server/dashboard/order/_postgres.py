"""The part of the order form that adds a PostgreSQL, and tells the other services how to reach it."""

import re
from collections.abc import Sequence
from dataclasses import replace
from secrets import token_hex

from ....drafts import ContainerRequirements, Postgres, Spec
from ....errors import InputError
from ._form import OrderForm, free_name, size_of
from ._secrets import VARIABLE, names_only

_TYPED = f"{VARIABLE}postgres"
_MADE = f"{VARIABLE}postgres_made"  # it stays the same, as it may be copied from the review into a setting
POSTGRES_FIELDS = {"postgres_size": "5", "postgres_setting": "DATABASE_URL"}


class PostgresPart:
    """The part of the order form that adds a PostgreSQL service. Without a typed password, it makes one up.

    Attributes:
        database: its name and its password.
        secrets: the fields with its password.
    """

    def __init__(self, form: OrderForm, taken_names: Sequence[str]) -> None:
        self._form = form
        self._typed = form.parts["postgres"][0]
        self._setting = self._typed["postgres_setting"].strip()
        self.secrets = {_TYPED: form.given.get(_TYPED, ""), _MADE: form.given.get(_MADE) or token_hex(12)}
        self.database = Postgres(free_name("db", taken_names), self.secrets[_TYPED] or self.secrets[_MADE])

    def read(self, clients: Sequence[ContainerRequirements]) -> ContainerRequirements:
        """Give the clients its address, and return its container. Record validation errors."""
        size = 1
        with self._form.field("postgres_size-1"):
            size = size_of(self._typed["postgres_size"], "GiB")
        with self._form.field("postgres_setting-1"):
            if self._setting:
                self._give_address(clients)
        container = self.database.make_container(size)
        return replace(container, cpu=0, memory=0) if self._form.is_pooled else container

    def _give_address(self, clients: Sequence[ContainerRequirements]) -> None:
        if not re.fullmatch(r"[^\s=]+", self._setting):
            raise InputError("type only the name of a variable, such as DATABASE_URL")
        for client, typed in zip(clients, self._form.parts["container"], strict=True):
            if self._setting in client.environment or f"{self._setting}=" in names_only(typed["secrets"]).splitlines():
                raise InputError(f"a service has {self._setting} already; delete that line, or empty this field")
            client.secret_environment = {**client.secret_environment, self._setting: self.database.url}

    def start_first(self, spec: Spec, nodes: Sequence[str]) -> None:
        """Let the services on its node wait for it. It is the last container; ``nodes`` has the node of each group."""
        *clients, own = spec.select("containers")
        for client in clients:
            if nodes[client.group] == nodes[own.group]:
                client.options.public.setdefault("depends_on", {})[self.database.name] = "service_healthy"

    @property
    def made_password(self) -> str:
        """Its password, unless the customer has typed that."""
        return "" if self.secrets[_TYPED] else self.database.password

    def describe(self) -> str:
        """Return what the review says of it."""
        return f"Your services reach it with {self.database.describe_login()}."

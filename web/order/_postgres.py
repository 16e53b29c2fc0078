"""The part of the order form that adds a PostgreSQL, and tells the other services how to reach it."""

import re
from collections.abc import Iterator, Sequence
from secrets import token_hex

from ...drafts import Container, Postgres, Spec
from ...errors import InputError
from ._form import OrderForm, free_name, size_of
from ._secrets import VARIABLE, names_only

PASSWORD_FIELD = f"{VARIABLE}postgres"
"""The field for its password."""
POSTGRES_FIELDS = {"postgres_size": "5", "postgres_setting": "DATABASE_URL"}


class PostgresPart:
    """The PostgreSQL of a form. Without a typed password, it gets a random one.

    Attributes:
        database: its name and its password.
    """

    def __init__(self, form: OrderForm, taken_names: Sequence[str]) -> None:
        self._form = form
        self._typed = form.parts["postgres"][0]
        self._setting = self._typed["postgres_setting"].strip()
        self.database = Postgres(free_name("db", taken_names), form.given.get(PASSWORD_FIELD) or token_hex(12))

    def read(self, clients: Sequence[Container]) -> Container:
        """Give the clients its address, and return its container. Record validation errors."""
        size = 1
        with self._form.field("postgres_size-1"):
            size = size_of(self._typed["postgres_size"], "GiB")
        with self._form.field("postgres_setting-1"):
            if self._setting:
                self._give_address(clients)
        return self.database.make_container(size)

    def _give_address(self, clients: Sequence[Container]) -> None:
        if not re.fullmatch(r"[^\s=]+", self._setting):
            raise InputError("type only the name of a setting, such as DATABASE_URL")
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

    def list_remarks(self) -> Iterator[str]:
        """Yield what the review says of it."""
        yield f"Your services reach PostgreSQL with {self.database.describe_login()}."
        if not self._form.given.get(PASSWORD_FIELD):
            yield f"The password of PostgreSQL is {self.database.password}: keep it, it is shown only once."

"""The session of a command: its shared options, the store or server that they open, and its output."""

from __future__ import annotations

import os
import shutil
import sys
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from functools import cached_property
from pathlib import Path
from typing import TYPE_CHECKING, Any, cast

import typer

from ..common.private_files import read_private
from ..errors import InputError, NotFound, WorkloadManagerError, printable
from ._connecting import KEY_VARIABLE, LoginOptions, try_guessed_role
from ._files import find_server_configuration, read_logins, write_logins
from ._lazy import address, bcdb, client, engine, host, server, signing
from ._settings import NOT_SETTABLE, read_settings
from ._text import (
    Column,
    Style,
    describe,
    is_terminal,
    json_text,
    on_screen,
    paint,
    print_csv,
    shell_argument,
    table,
)

if TYPE_CHECKING:
    from ..client.key_files import KeyFile
    from ..common.configuration import Configuration
    from ..models.calls import CallMethods
    from ..models.manager import Manager
    from ._key_chain import KeyChain
    from ._key_files import Keyring

FIRST = frozenset({"user add"})
"""The commands whose `Session.manager` creates a missing store. All others need a user, so the path is mistyped."""

READING = frozenset({"list", "get", "show", "find", "watch", "history", "attention", "earnings"})
"""The verbs that only read, and need no app. They find the user's own store empty until a first command creates it."""

LOOKING = READING | {"check", "stats", "export", "copy", "explain", "metrics", "usage", "forward", "whoami"}
LOOKING |= {"logs", "ps", "events", "ls", "top", "port", "password"}
"""The verbs that change nothing in a store: they neither create it, nor upgrade its layout, nor apply a deadline."""

LOCAL = ("store", "config")
"""The shared options that name a store."""

REMOTE = ("connect", "role", "login")
"""The shared options for a server, which `workloadmanager login` stores."""


class Session(typer.Context):
    """The state of one command-line run: its shared options, its database or server connection, and its output.

    It is typer's context; `obj` has the given shared options by name.
    """

    def lookup_default(self, name: str, call: Any = True) -> Any:  # noqa: ANN401, FBT002 - as typer calls it
        """Return False for ``--help``. To check its default, None, typer would load pydantic."""
        return False if name == "help" else super().lookup_default(name, call)

    @property
    def as_json(self) -> bool:
        """Whether the output is JSON."""
        return "as_json" in self.obj

    @property
    def can_ask(self) -> bool:
        """Whether somebody at a terminal can answer a prompt."""
        return not self.as_json and sys.stdin.isatty() and sys.stderr.isatty()

    def option(self, name: str) -> str | None:
        """Return a shared option, from the command line, the environment, the configuration or the stored login."""
        value = self.given(name)
        if value is None and name == "store":
            return self.configuration.store if self.configuration else None
        if value is None and name in ("role", "login") and self._logs_in_by_variable:
            owner = self.key_file(KEY_VARIABLE).name
            role = f"user:{owner}" if owner else None
            return role if name == "role" else KEY_VARIABLE
        return self.grid.get(name) if value is None and name in REMOTE else value

    @property
    def has_key_variable(self) -> bool:
        """Whether `KEY_VARIABLE` is set. Then that key signs, unless a command names another one."""
        return bool(os.environ.get(KEY_VARIABLE))

    @property
    def _logs_in_by_variable(self) -> bool:
        return self.has_key_variable and bool(self.server) and not (self.given("login") or self.given("secret"))

    def given(self, name: str) -> str | None:
        """Return a shared option, from the command line or the environment."""
        return cast("str | None", self.obj.get(name, os.environ.get(f"WORKLOADMANAGER_{name.upper()}") or None))

    @cached_property
    def configuration(self) -> Configuration | None:
        """The configuration in the file of ``--config``, if there is one. An invalid file is refused."""
        if (file := self.given("config")) is None:
            return None
        configuration, problems = server.read_configuration(file)
        InputError.raise_if_any(problems)
        return configuration

    @property
    def logins(self) -> Path:
        """The file of the stored logins."""
        import platformdirs

        folder = platformdirs.user_config_path("workloadmanager", appauthor=False)
        return cast("Path", self.obj.get("logins", folder / "logins.json"))

    @property
    def grid(self) -> Mapping[str, str]:
        """The stored login that applies: its name, and the options for it. Options and variables override it."""
        if "config" in self.obj or any(self.given(name) is not None for name in ("store", "connect")):
            return {}
        logins = read_logins(self.logins)
        login: dict[str, Any] = {"name": logins["current"], **logins["grids"].get(logins["current"], {})}
        login["role"] = login.pop("identity", "") or login.get("role")
        other = self.has_key_variable or any(self.given(name) for name in ("role", "login", "secret"))
        return {name: str(text) for name, text in login.items() if text and not (other and name in ("role", "login"))}

    @property
    def server(self) -> str | None:
        """The address of the server; None if the store is opened here."""
        given = None if self.obj.keys() & LOCAL and "connect" not in self.obj else self.option("connect")
        return given and address.server_beside(given)

    def settings(self) -> dict[str, Any]:
        """Return the settings of the configuration and of ``--set``, as `workloadmanager.start` takes them."""
        configured = self.configuration.settings if self.configuration else {}
        return {
            **{name: value for name, value in configured.items() if name not in NOT_SETTABLE},
            **self.typed_settings(),
        }

    def typed_settings(self) -> dict[str, Any]:
        """Return the settings of ``--set`` by their names, or refuse all that are wrong."""
        return read_settings(self.obj.get("settings", ()))

    @property
    def manager(self) -> Manager:
        """The workload manager on the store, or a client of the server.

        It is opened at the first use, and closed when the command ends.
        """
        return self.handle_or_client

    @cached_property
    def handle_or_client(self) -> host.WorkloadManager | client.Client:
        """The same object as `manager`, for commands that read its metrics or close it early."""
        return self.handle if self.server is None else self.client

    @cached_property
    def handle(self) -> host.WorkloadManager:
        """The workload manager that this process starts on the store, if the session has no server."""
        settings = self.settings()
        is_reading = self.info_name in READING and not {"backup", "recovery"} & set(self.command_path.split())
        may_be_empty = is_reading and not find_server_configuration()  # beside a server, an empty answer would mislead
        only_looks = False
        if self.command_path.partition(" ")[2] in FIRST:
            location = self.location()
        elif not any(map(self.given, LOCAL)) and may_be_empty and not bcdb.store_exists(self.location()):
            location = ":memory:"
        else:
            original = self.existing_location()
            location = self._keep_layout(original)
            only_looks = self._only_looks and location == original  # a copy gets the rest of its upgrade
        manager = host.start_host(location, settings, packages=None, start_server=None, only_looks=only_looks)
        return self.with_resource(manager)

    @property
    def _only_looks(self) -> bool:
        return self.info_name in LOOKING or bool(self.params.get("dry_run"))

    @cached_property
    def client(self) -> client.Client:
        """The client of the server, logged in according to the options, the address or the environment."""
        login = LoginOptions(str(self.server), self.option("role"), self.option("login"), self.key)
        connected = self.with_resource(login.connect(key_flag="--key" if self.info_name == "login" else "--login"))
        if login.key_name == KEY_VARIABLE and not self.given("role"):
            try_guessed_role(connected)
        return connected

    @cached_property
    def role(self) -> str:
        """The role that the server gives this session, as ``user:3``. Whoever opens the store is the operator."""
        return "operator" if self.server is None else self.client.role

    def log_in_again(self, key_name: str) -> None:
        """Go on in the same role with another key, after that has replaced the key of the login."""
        login = LoginOptions(str(self.server), self.role, key_name, self.key)
        self.client = self.with_resource(login.connect(key_flag="--login"))
        self.handle_or_client = self.client

    def may_act_as(self, role: str) -> bool:
        """Return whether the user may have a role, to decide on a hint. A guest may be anybody."""
        return self.role in (role, "operator", "guest")

    def update_login(self) -> None:
        """Give the stored login its identity, if it has none and the command has just used it."""
        if "client" not in vars(self) or not self.grid.get("role"):
            return
        with suppress(WorkloadManagerError, OSError):  # the next command tries again
            logins = read_logins(self.logins)
            login = logins["grids"][logins["current"]]
            if "identity" not in login and self.logins.stat().st_uid == os.geteuid():  # not under sudo
                login["identity"] = self.client.role
                write_logins(self.logins, logins)

    @property
    def current_calls(self) -> CallMethods:
        """The calls that read reservations, with the data of their current revisions."""
        from ..models.manager import with_current_revision  # slow to load

        return with_current_revision(self.manager)

    @property
    def as_person(self) -> CallMethods:
        """The calls, made with the login's role at a server, or as the operator on a local store."""
        from ..models.manager import CallProxy  # slow to load

        return self.manager if self.server else CallProxy(self._call_as_operator)

    def _call_as_operator(self, name: str, arguments: Mapping[str, object]) -> object:
        return self.handle.actors[name].ask(engine.Request(arguments, engine.Caller(engine.Role.operator)))

    def store(self, location: str | Path | None = None, *, new: bool = False) -> bcdb.Store:
        """Open the store of this session, or one at a location, without any actors. Only a `new` one may be missing."""
        if location is None:
            location = self.location() if new else self.existing_location()
        elif not bcdb.store_exists(location):
            raise NotFound(f"there is no folder {location}; check the path of the store")
        return bcdb.open_store(self._keep_layout(location), allow_read_only=not new)

    def _keep_layout(self, location: str | Path) -> str | Path:
        """Return where to open a store. A command that only looks gets a copy of one with an earlier layout."""
        if not self._only_looks:
            return location
        if not (bcdb.is_database(location) or bcdb.find_earlier_layout(location)):
            return location  # without the code for copies, which is slow to load
        readable = self.with_resource(bcdb.keeping_layout(location))
        if readable.earlier_layout:
            problem = f"the store has the earlier layout {readable.earlier_layout}"
            if self.info_name == "watch":  # a copy never changes
                raise InputError(f"{problem}; upgrade it first", next_step="bcdb upgrade")
            self.obj["layout"] = readable.earlier_layout
            sys.stderr.write(f"Note: {problem}, and is read from a copy. `bcdb upgrade` converts it.\n")
        return readable.location

    def existing_location(self) -> str | Path:
        """Return where the store is, for a command that creates none. The path may be mistyped."""
        location = self.location()
        if not bcdb.store_exists(location):
            if self.given("store") is None and (file := self.given("config")):
                raise NotFound(f"there is no store at {location}; check store in {file}, or start the server once")
            message = f"there is no store at {location}; name another one with --store, or a server's with --config"
            if self.given("store") is None and " bcdb " not in self.command_path:
                raise NotFound(f"you are not logged in to a grid, and {message}", next_step="login URL")
            raise NotFound(message, next_step="" if " bcdb " in self.command_path else "user add NAME")
        return location

    def location(self) -> str | Path:
        """Return the folder of the store, or the string that names a store in memory or in a database."""
        given = self.option("store")
        if given is None:
            return host.default_path()
        return Path(given).expanduser() if given and bcdb.is_folder(given) else given

    def folder(self) -> Path:
        """Return the folder of the store. A store in memory or a database is refused."""
        location = self.location()
        if isinstance(location, Path):
            return location
        raise InputError("this command needs the folder of a store on disk", path="--store")

    def keyring(self) -> Keyring:
        """Return the folder of the key files."""
        from ._key_files import Keyring

        folder = self.option("keys")
        if folder == "":
            raise InputError("the key files need a folder", path="--keys")
        if folder is None:
            import platformdirs

            return Keyring(platformdirs.user_data_path("workloadmanager", appauthor=False) / "keys")
        return Keyring(Path(folder).expanduser())

    def key_file(self, name: str) -> KeyFile:
        """Return a key file, by the name of the key, or by a path. Without a slash, the name wins."""
        from ..client.key_files import key_of

        if name == KEY_VARIABLE:
            return key_of(os.fsencode(os.environ.get(name, "")), name)
        path = Path(name).expanduser()
        is_path = "/" in name or (os.path.isfile(path) and name not in self.keyring().names())  # noqa: PTH113 - never raises
        return key_of(read_private(path), str(path)) if is_path else self.keyring().get(name)

    def key(self, name: str) -> signing.Key:
        """Return a key, by name or path. If it is encrypted, ask for the passphrase, once for each command."""
        return self.key_chain.open(self.key_file(name), name)

    @cached_property
    def key_chain(self) -> KeyChain:
        """Finds or asks for passphrases."""
        from ._key_chain import KeyChain

        return KeyChain(self.logins)

    def result(self, document: object, text: str | Callable[[], str] = "") -> None:
        """Print the result: as JSON for programs, or as a text, which is made from the document by default."""
        if self.as_json:
            self._write(json_text(document, sys.stdout))
        elif text:
            self.show(text if isinstance(text, str) else text())
        else:
            self.show(describe(document) or "")

    def say(self, document: object, sentence: str) -> None:
        """Print the result: a sentence for people, and a document for programs."""
        self.result(document, printable(sentence))

    def rows[Row](
        self, document: object, rows: Sequence[Row], *, columns: Sequence[Column[Row]], empty: str, next_step: str = ""
    ) -> None:
        """Print a list as the result. People get a table, or a sentence and the next command if it is ``empty``."""
        columns = columns if self.as_json else self.name_ids(columns, rows)
        if "as_csv" in self.obj:
            print_csv([(columns, rows)])
            return
        width = shutil.get_terminal_size().columns if is_terminal() else None
        self.result(document, (lambda: table(columns, rows, width=width)) if rows else empty)
        self.next_step("" if rows else next_step)

    def name_of(self, tid: int) -> str:
        """Return the name of a user, or ``threebot 3`` if it is unknown."""
        return self.find_name(tid) or f"threebot {tid}"

    def find_name(self, tid: int) -> str:
        """Return the name of a user; empty if it is unknown. The result is cached."""
        names: dict[int, str] = self.obj.setdefault("names", {})
        if tid not in names:
            names[tid] = ""
            with suppress(WorkloadManagerError):  # the user is removed, or a server hides her from strangers
                names[tid] = self.manager.phonebook.get(tid).name
        return names[tid]

    def name_ids[Row](self, columns: Sequence[Column[Row]], rows: Sequence[Row]) -> list[Column[Row]]:
        """Return the columns of a table, with names in those that have the ids of users or nodes."""
        return [self._with_names(column, rows) if column.ids_of else column for column in columns]

    def _with_names[Row](self, column: Column[Row], rows: Sequence[Row]) -> Column[Row]:
        """Return a column with names instead of ids, as far as the manager tells them: one query for all rows."""
        names = dict[str, str]()
        with suppress(WorkloadManagerError):  # a server may hide them from strangers
            ids = {part for row in rows for part in column.text(row).split(", ")}
            if column.ids_of == "node":
                names |= self.manager.directory.names_of(ids)
            else:
                names = self.obj.setdefault("user_names", {})
                if tids := sorted(int(tid) for tid in ids - names.keys() if tid.isdecimal()):
                    names |= {str(user.id): user.name for user in self.manager.users_list(tids=tids).users}

        def text(row: Row) -> str:
            return ", ".join(names.get(part, part) for part in column.text(row).split(", "))

        return column._replace(text=text, right=False)

    def show(self, text: str) -> None:
        """Print a text for people at once, with styles if it goes to a terminal."""
        self._write(on_screen(text))

    def note(self, sentence: str, style: str = Style.DIM) -> None:
        """Print a remark for people after the result; beside CSV, it goes to stderr."""
        if "as_csv" in self.obj:
            sys.stderr.write(f"{printable(sentence)}\n")
        elif not self.as_json:
            self.show(paint(style, printable(sentence)))

    def next_step(self, command: str) -> None:
        """Suggest the next command, if there is one."""
        if command:
            self.note(f"Next: {self.command_line(command)}")

    def command_line(self, command: str) -> str:
        """Return a full command line, with the shared options of this one as far as the command takes them."""
        program: Any = self.find_root().command
        noun = program.get_command(self, command.partition(" ")[0])  # None if only the server's version has it
        taken = {option.name for option in getattr(noun, "params", ())}
        names = [name for name in (*LOCAL, "keys", *REMOTE) if name in taken and name in self.obj]
        return " ".join(("workloadmanager", command, *(f"--{name} {shell_argument(self.obj[name])}" for name in names)))

    def _write(self, text: str) -> None:
        """Print and flush, so that a closed pipe is noticed here."""
        sys.stdout.write(f"{text}\n")
        sys.stdout.flush()

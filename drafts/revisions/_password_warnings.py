"""Warns of a revision that gives a database a new password, which that does not take."""

import re
from collections.abc import Callable, Iterator

from ...errors import as_warning
from ...rules.hosting._registries import program_of
from ...rules.reservation._formats import format_gwid
from ._data_plan import RevisionComparison

_LOGINS = (
    (re.compile("postgres|postgis|pgvector|timescale"), "ALTER ROLE in psql", ("POSTGRES_PASSWORD",)),
    (
        re.compile("mysql|mariadb|percona"),
        "ALTER USER in its client",
        ("MYSQL_PASSWORD", "MYSQL_ROOT_PASSWORD", "MARIADB_PASSWORD", "MARIADB_ROOT_PASSWORD"),
    ),
    (re.compile("mongo"), "db.changeUserPassword() in mongosh", ("MONGO_INITDB_ROOT_PASSWORD",)),
)
"""The databases that read passwords only at their first start: the program, how to change one, and the variables."""


def warn_of_passwords(revising: RevisionComparison, name_workload: Callable[[str], str] = str) -> Iterator[str]:
    """Yield a warning for each database that has data, and gets a password which it reads only at its first start.

    ``name_workload`` returns what a command calls a global id.
    """
    for container in revising.list_containers():
        old = container.old.container
        if container.new is None or not (old.volumes or container.report.image_volumes):
            continue
        before = {**old.environment, **old.secret_environment}
        after = {**container.new.container.environment, **container.new.container.secret_environment}
        for program, way, variables in _LOGINS:
            changed = [name for name in variables if before.get(name) and after.get(name, "") not in ("", before[name])]
            if changed and program.search(program_of(old.flist)):
                yield (
                    as_warning(
                        f"{container.name} reads {' and '.join(changed)} only while its database is empty, so a "
                        f"new password locks its clients out. Change it in the database, too: with {way}, through "
                        f"workloadmanager exec {name_workload(format_gwid(revising.reservation.id, old.workload_id))}."
                    )
                )

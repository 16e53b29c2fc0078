"""A PostgreSQL beside the containers of an order."""

from dataclasses import dataclass, field
from urllib.parse import quote

from ._known_images import look_up_image
from ._requirements import ContainerRequirements, image_address

_USER = "app"  # also the name of its database
# While it creates its database, it answers on its socket, but not yet over TCP.
_HEALTHCHECK = {"test": ["CMD", "pg_isready", "-h", "127.0.0.1", "-U", _USER], "interval": 5, "start_period": 300}


@dataclass(frozen=True)
class Postgres:
    """The template for a PostgreSQL container, with one user and one database, that is added to an order."""

    IMAGE = "postgres:17"  # a tag without the major version would one day lead to one that cannot read the rows

    name: str  # of its container, by which the others reach it
    password: str = field(repr=False)

    def make_container(self, size: int) -> ContainerRequirements:
        """Return its container, with a volume of ``size`` GiB."""
        image = image_address(self.IMAGE)
        return ContainerRequirements(
            image=image,
            cpu=0.5,
            environment={"POSTGRES_USER": _USER},
            secret_environment={"POSTGRES_PASSWORD": self.password},
            mounts=[(size, look_up_image(image).folder)],
            options={"name": self.name, "healthcheck": _HEALTHCHECK},
        )

    @property
    def url(self) -> str:
        """The address for its clients, with the password."""
        return f"postgresql://{_USER}:{quote(self.password, safe='')}@{self.name}:5432/{_USER}"

    def describe_login(self) -> str:
        """Return how its clients reach it, without the password."""
        return f"host {self.name}, port 5432, user {_USER}, database {_USER}"

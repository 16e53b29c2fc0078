"""``workloadmanager package new``: a small working package as a starting point."""

import re
import shlex
import unicodedata
from pathlib import Path
from typing import Annotated

from typer import Argument, Option

from ...errors import Conflict, InputError, Unavailable
from .._command import PROGRAM, command
from .._lazy import host
from .._session import Session

FILES = {
    "README.md": "README.md",
    "package.toml": "package.toml",
    "item.toml": "models/item.toml",
    "items.py": "actors/items.py",
    "test_shop.py": "tests/test_shop.py",
}
"""The files in the folder `shop`, each with its path in the new package."""
MAX_NAME_LENGTH = 40
Name = Annotated[str, Argument(metavar="NAME", help="The name of the package, or its new folder.")]
Folder = Annotated[str, Option(metavar="FOLDER", help="The new folder; by default the name of the package.")]


@command("package new", "shop", "shop --folder packages/shop")
def new(session: Session, name: Name, *, folder: Folder = "") -> None:
    """Create a small package that works: a model, two calls and a test."""
    if "/" in name and not folder:
        folder = name
        name = Path(name).name
    package = _package_name(name)
    root = Path(folder or package)
    names = {"shop": package, "Shop": package.title().replace("_", "")}
    try:
        root.mkdir(parents=True)
        for source, target in FILES.items():
            text = (Path(__file__).parents[1] / "shop" / source).read_text(encoding="utf-8")
            path = root / target.replace("shop", package)
            path.parent.mkdir(exist_ok=True)
            path.write_text(re.sub("[Ss]hop", lambda found: names[found[0]], text), encoding="utf-8")
    except FileExistsError as error:
        another = f"{PROGRAM} package new {package} --folder FOLDER"
        raise Conflict(f"{root} already exists; name a new folder: {another}") from error
    except OSError as error:
        raise Unavailable(f"the package cannot be written to {root}: {error.strerror}") from error
    sentence = f"The package {package} is in {root}. Try it: pytest {shlex.quote(str(root))}"
    session.say({"name": package, "folder": str(root)}, sentence)


def _package_name(text: str) -> str:
    letters = unicodedata.normalize("NFKD", text.casefold())
    plain = "".join(each for each in letters if not unicodedata.combining(each))
    name = re.sub(r"[\W_]+", "_", plain).strip("_")
    if host.is_package_name(name) and name != PROGRAM and len(name) <= MAX_NAME_LENGTH:
        return name
    other = f"my_{name}"[:MAX_NAME_LENGTH]
    example = other if name and host.is_package_name(other) else "shop"
    raise InputError(
        f"{text!r} is not a valid name for a package; use at most {MAX_NAME_LENGTH} letters (a to z) and digits, "
        f"and no word that Python or this program reserves: {PROGRAM} package new {example}"
    )

"""The version of the package."""

import configparser
import re
import tomllib
from datetime import date
from pathlib import Path

from packaging.version import Version

REPOSITORY = Path(__file__).parent.parent


def test_the_package_its_manifest_and_the_changelog_have_one_version():
    configuration = configparser.ConfigParser()
    configuration.read(REPOSITORY / "setup.cfg")
    manifest = tomllib.loads((REPOSITORY / "package.toml").read_text(encoding="utf-8"))
    changelog = (REPOSITORY / "CHANGELOG.md").read_text(encoding="utf-8")
    headings = [each for each in re.findall(r"(?m)^## (.*)", changelog) if each != "Unreleased"]
    sections = [re.fullmatch(r"([0-9]+\.[0-9]+\.[0-9]+(?:\.post[0-9]+)?) \((.*)\)", each).groups() for each in headings]
    assert configuration["metadata"]["version"] == manifest["source"]["version"] == sections[0][0]
    versions, days = (
        [Version(name) for name, _ in sections],
        [date.fromisoformat(d) for _, d in sections],
    )
    assert (versions, days) == (sorted(versions, reverse=True), sorted(days, reverse=True))
    assert len(dict(sections)) == len(sections)

"""What `up` notes about the build and the mounts of a container, for later revisions (``docs/build.md``).

The facts are labels in the option ``secrets``, which every server and node takes, and which plans do not compare.
"""

from collections.abc import Collection
from typing import NamedTuple, Self

_CODE = "build.code."
_FIXED_CODE = "build.fixed_code."
_COPIED = "build.copied."
_LISTS_COPIED = "build.lists_copied"
_VARIABLE = "build.variable."
_OMITS_SECRETS = "build.omits_secrets"
_OMITS_GIT = "build.omits_git"
_HAS_POLICIES = "build.has_policies"
_SENDS_MODES = "build.sends_modes"
_DEFAULT_MODE = "build.default_mode."
_NO_DIGEST = "".zfill(32)


class BuildRecord(NamedTuple):
    """The notes in a signed reservation on how one container's image was built, for later revisions."""

    code_folders: tuple[str, ...] = ()  # where its Compose file mounts the code; these mounts are left out, or copied
    variables: tuple[str, ...] = ()  # the names of those that gave a value to its build
    omits_secrets: bool = False  # whether files with secrets were kept out of its build
    fixed_code: tuple[str, ...] = ()  # mounts that are left out, too, but get no data: files and read-only folders
    copied_folders: tuple[str, ...] | None = None  # the writable folders that are copies; None if that is not noted
    has_policies: bool = False  # whether it has all that its file says about restarts; version 0.22 left some out
    omits_git: bool = False  # whether ``.git`` and each ``.env`` were kept out, too; version 0.22 let them in
    default_modes: tuple[str, ...] | None = None  # the files without their own modes; None for all, as up to 0.22

    @classmethod
    def read(cls, labels: Collection[str]) -> Self:
        """Read it from the option ``secrets``."""
        folders = tuple(label.removeprefix(_CODE) for label in labels if label.startswith(_CODE))
        variables = tuple(label.removeprefix(_VARIABLE) for label in labels if label.startswith(_VARIABLE))
        fixed_code = tuple(label.removeprefix(_FIXED_CODE) for label in labels if label.startswith(_FIXED_CODE))
        copied = tuple(label.removeprefix(_COPIED) for label in labels if label.startswith(_COPIED))
        copied_folders = copied if _LISTS_COPIED in labels else None
        omits_secrets, has_policies, omits_git = (
            label in labels for label in (_OMITS_SECRETS, _HAS_POLICIES, _OMITS_GIT)
        )
        paths = tuple(label.removeprefix(_DEFAULT_MODE) for label in labels if label.startswith(_DEFAULT_MODE))
        default_modes = paths if _SENDS_MODES in labels else None
        return cls(
            folders, variables, omits_secrets, fixed_code, copied_folders, has_policies, omits_git, default_modes
        )

    def as_labels(self) -> dict[str, str]:
        """Return its entries for the option ``secrets``."""
        labels = [f"{_CODE}{folder}" for folder in self.code_folders]
        labels += [f"{_FIXED_CODE}{path}" for path in self.fixed_code]
        labels += [f"{_VARIABLE}{name}" for name in self.variables]
        if self.copied_folders is not None:
            labels += [_LISTS_COPIED, *(f"{_COPIED}{folder}" for folder in self.copied_folders)]
        if self.default_modes is not None:
            labels += [_SENDS_MODES, *(f"{_DEFAULT_MODE}{path}" for path in self.default_modes)]
        if self.omits_secrets:
            labels.append(_OMITS_SECRETS)
        if self.omits_git:
            labels.append(_OMITS_GIT)
        if self.has_policies:
            labels.append(_HAS_POLICIES)
        return dict.fromkeys(labels, _NO_DIGEST)

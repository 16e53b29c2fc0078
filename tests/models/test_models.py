"""The model files: complete, explained, and in order."""

from workloadmanager import rules
from workloadmanager.models import FOLDER, UNITS

DOCUMENTS = {
    "tfgrid.directory.farm.1",
    "tfgrid.directory.node.2",
    "tfgrid.phonebook.user.1",
    "tfgrid.workload.actionable.1",
    "tfgrid.workloads.reservation.1",
    "tfgrid.workloads.reservation.workload.1",
}


def _fields(models):
    return ((schema, each) for schema in models for each in schema.properties)


def test_every_schema_and_every_field_is_explained(models):
    """In words of more than its own name."""
    unexplained = [f"{schema.url}.{each.name}" for schema, each in _fields(models) if len(each.help.split()) < 2]
    unexplained += [schema.url for schema in models if len(schema.help.split()) < 3]
    assert unexplained == []


def test_every_number_says_its_unit_or_what_it_counts(models):
    """A date says that it is Unix time; a size says of what."""
    dates = [each for _, each in _fields(models) if each.kind.name == "T"]
    sizes = [
        each
        for _, each in _fields(models)
        if each.name in ("size", "memory", "mru", "hru", "sru") and each.kind.name == "I"
    ]
    assert all("Unix time" in each.help for each in dates)
    assert all("GiB" in each.help or "MiB" in each.help or "size of the machine" in each.help for each in sizes)
    assert (len(dates), len(sizes)) == (9, 7)


def test_the_units_of_a_reservation_are_those_that_its_fields_are_explained_with(models):
    """Orders take sizes such as 10 GiB for these fields."""
    ordered = [(schema, each) for schema, each in _fields(models) if schema.url.startswith("tfgrid.workloads.")]
    explained = {(schema.url, each.name): each.help.rpartition(" in ")[2] for schema, each in ordered}
    assert {field: unit for field, unit in explained.items() if unit in ("GiB", "MiB")} == UNITS


def test_the_documents_are_those_that_are_stored_on_their_own(models):
    """They carry a number; everything else lies inside one of them, and the folder stands on its own."""
    models.resolve()
    assert {schema.url for schema in models if schema.has_id} == DOCUMENTS


def test_the_rules_have_the_numbers_of_the_models(models):
    """Name by name: the order is wire format."""

    def names(url, field):
        document = models.get(f"tfgrid.workloads.{url}").new()
        return {str(member): int(member) for member in type(getattr(document, field))}

    def ours(kind):
        return {member.name: int(member) for member in kind}

    assert names("reservation.1", "next_action") == ours(rules.NextAction)
    assert names("reservation.result.1", "state") == ours(rules.ResultState)
    assert names("reservation.workload.1", "type") == ours(rules.WorkloadKind)
    categories = names("reservation.result.1", "category")
    assert {kind.name: category for kind, category in rules.CATEGORY_OF.items()} == categories


def test_the_folder_is_the_one_that_ships(repository):
    """The installed model files are those of the repository."""
    shipped = {
        entry.name: entry.read_text(encoding="utf-8") for entry in FOLDER.iterdir() if entry.name.endswith(".toml")
    }
    own = {path.name: path.read_text(encoding="utf-8") for path in (repository / "models").glob("*.toml")}
    assert shipped == own
    assert len(own) == 14

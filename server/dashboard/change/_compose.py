"""The page on which a customer pastes the Compose file of a running app again. It revises the app as `up` does."""

from collections import defaultdict

from starlette.datastructures import QueryParams

from .... import apps, drafts
from ....drafts import PastedFile, Project
from ....errors import Problem, WorkloadManagerError
from ..order._form import at_line
from ..order._secrets import VARIABLE, boxed, read_digest_key, with_secrets, without_secrets
from ..order._variables import TYPE_PASSWORD, VariableValues
from ..page._labels import with_volume_names
from ..page._site import PageData, PageRequest
from ._page import about, changeable
from ._review import own_review

_DELETES_DATA = (
    "The file lacks a service that keeps data on no volume, and that data would be deleted. Give it a volume first. "
    "Only workloadmanager up, in a terminal, deletes data."
)


def compose_page(page: PageRequest) -> PageData:
    """Return the data of the form, or of the review if the submitted file is valid."""
    planner = changeable(page)
    owner = str(page.caller)
    given = with_secrets(page.form or QueryParams(), owner, page.site.form_key)
    form = _FileForm(planner, given)
    is_sent = given.get("do") == "review"
    if is_sent and (plan := form.revise()):
        fields = QueryParams([(name, text) for name, text in given.multi_items() if name != "do"])
        remarks = [*form.list_notes(), *plan.change.remarks]
        return own_review(page, plan, "Change", without_secrets(fields, owner, page.site.form_key), remarks=remarks)
    kept = boxed(form.variables.secrets(), owner, page.site.form_key)
    return {**about(page), "form": form, "errors": form.errors, "is_sent": is_sent, "kept": kept}


class _FileForm:
    """The form that revises an app from a pasted Compose file and its variables, with what blocks signing.

    Attributes:
        errors: the validation errors by field id.
        questions: the name, the value and the label of each tick that the customer has to set to go on.
    """

    def __init__(self, planner: apps.Planner, given: QueryParams) -> None:
        self._planner = planner
        self.given = given
        self.text = given.get("file", "")
        self.variables = VariableValues(given)
        self.errors = defaultdict[str, str](str)
        self.questions = list[tuple[str, str, str]]()
        self.pasted = PastedFile(None, [], [])
        if self.text.strip():
            deployed = drafts.read_deployed(planner.base.current, planner.base.reply.status.workloads)
            self.pasted = drafts.read_pasted(self.text, self.variables.values, deployed)

    def list_problems(self) -> list[str]:
        """Return what is wrong in the file, each with its line."""
        return [at_line(problem) for problem in self.pasted.problems]

    def list_notes(self) -> list[str]:
        """Return the differences from Docker Compose, each with its line."""
        project = self.pasted.project
        if project is None:
            return []
        current = self._planner.base.current
        published = [current.get_options(site.workload_id).get("name", "") for site in current.sites]
        notes = [at_line(note) for note in project.notes_without_ports(published)]
        if project.backup != drafts.BackupSettings():
            notes.append("“backup” in the file is ignored: the backups of the app stay as they are.")
        return notes

    def revise(self) -> apps.ChangePlan | None:
        """Return the revision that makes the app match the file; None after recording why there is none."""
        if self.pasted.project is None:
            self.errors["file"] = "Correct what is listed below." if self.text.strip() else "Paste your file here."
            return None
        try:
            plan = self._plan(self.pasted.project)
        except WorkloadManagerError as error:
            for problem in dict.fromkeys(error.problems):
                self._record(problem)
            return None
        if not plan.text:
            self.errors["file"] = "Nothing differs, so there is nothing to sign."
        elif any(value not in self.given.getlist(name) for name, value, _ in self.questions):
            self.errors["file"] = "Correct the file, or tick below that you mean it."
        return None if self.errors else plan

    def _plan(self, project: Project) -> apps.ChangePlan:
        if doubt := self._planner.doubt_project(project):
            self.questions.append(("same", "yes", f"This is the file of this app, although {doubt}."))
        plan = self._planner.plan_project(project, read_digest_key(self.given))
        for folder in plan.change.unasked:
            label = f"{with_volume_names(str(folder))} Go on without that data."
            self.questions.append(("hide", f"{folder.workload_id}:{folder.path}", label))
        return plan

    def _record(self, problem: Problem) -> None:
        if any(variable.name == problem.path for variable in self.pasted.variables):
            self.errors[f"{VARIABLE}{problem.path}"] = TYPE_PASSWORD
            return
        sentence = _DELETES_DATA if problem.path == drafts.DELETE_DATA else at_line(problem)
        self.errors["file"] = f"{self.errors['file']} {sentence}".strip()

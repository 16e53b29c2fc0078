"""The form that turns backups on, or changes where they go and how often.

``backups.js`` derives the credentials of a new repository from the customer's key, and posts them with the form. They
are sealed at once, and no page repeats them. A store has to get its login first, so that takes two signatures.
"""

import re
from dataclasses import replace
from urllib.parse import urlencode

from starlette.datastructures import QueryParams

from .... import apps, drafts, rules
from ....common.words import DAY, HOUR, count_seconds, span
from ....drafts import BackupConfig, BackupDestination, BackupStore, Credentials, Repository
from ....errors import Conflict, InputError
from ..change._page import about, changeable
from ..change._review import own_review
from ..page._labels import in_backup_words, line_of
from ..page._site import PageData, PageRequest
from ._page import describe_refusal

_SAME = "same"  # these two are values of the field ``place``, beside the ids of stores
_OWN_SERVER = "url"
_PERIODS = (15 * 60, HOUR, 6 * HOUR, DAY)
_PAUSES = (10, 30, 120, 600)
_KEEP_DAYS = (7, 30, 90, 365)
_CREDENTIAL = re.compile(r"[0-9a-f]{64}")
_REPOSITORY_NAME = re.compile(r"[a-z0-9][a-z0-9-]{0,62}")


def setup_page(page: PageRequest) -> PageData:
    """Return the data of the form, or of a review if the submitted form is valid."""
    form = _SetupForm(page, changeable(page))
    errors = {}
    if page.form and page.form.get("do") == "review":
        try:
            return form.review()
        except (Conflict, InputError) as error:
            errors[error.path if error.path in ("url", "secret") else "all"] = describe_refusal(error)
    tid = page.case.reservation.customer_tid
    return {
        **about(page),
        "values": form.values,
        "errors": errors,
        "is_sent": bool(errors),
        "present_url": form.settings.to,
        "stores": form.stores,
        "admitted": form.stores.get(page.request.query_params.get("place", "")),
        "periods": [(seconds, f"every {span(seconds)}") for seconds in sorted({*_PERIODS, form.settings.every})],
        "pauses": [(seconds, count_seconds(seconds)) for seconds in sorted({*_PAUSES, int(form.settings.max_pause)})],
        "retentions": [(days, f"{days} days") for days in sorted({*_KEEP_DAYS, form.settings.keep_days})],
        "repository": drafts.name_repository(page.case.terms.name),
        "signer": {"name": page.person(tid), "key": page.key(tid)},
        **page.command("backup store vault --size 50GiB", tid),
    }


class _SetupForm:
    """The dashboard form on which a customer turns an app's backups on, or changes their place and interval.

    Attributes:
        settings: those of the current revision; the defaults without a URL if backups are off.
        stores: the customer's stores, by their value in the field ``place``.
        values: the fields that a page may show again.
    """

    def __init__(self, page: PageRequest, planner: apps.Planner) -> None:
        self._page = page
        self._planner = planner
        self._posted = page.form or QueryParams()
        options = page.case.backup_options
        self.settings = options.backup if options and options.backup else rules.BackupOptions(to="")
        stores = drafts.list_stores(planner.manager, page.case.reservation.customer_tid)
        self.stores = {str(store.reservation.id): store for store in stores if store.reservation.id != planner.base.id}
        defaults = {
            "place": _SAME if self.settings.to else next(iter(self.stores), _OWN_SERVER),
            "every": str(self.settings.every),
            "pause": str(int(self.settings.max_pause)),
            "keep": str(self.settings.keep_days),
        }
        given = page.form or page.request.query_params
        self.values = {name: given.get(name, default) for name, default in defaults.items()}
        url = self._posted.get("url", "")
        self.values["url"] = "" if "@" in url else url
        self.values["user"] = self._posted.get("user", "")

    def review(self) -> PageData:
        """Return the review of the app's revision, or of the store's if that has to come first."""
        page = self._page
        store = self.stores.get(self.values["place"])
        repository = None if self.values["place"] == _SAME else self._make_repository(store)
        backups = BackupConfig(
            repository,
            page.number("every", self._posted),
            page.number("pause", self._posted),
            keep_days=page.number("keep", self._posted),
        )
        plan = self._planner.plan_backups(backups, store)
        if plan.reservation_id != self._planner.base.id:
            return self._review_admission(plan)
        if not plan.text:
            raise Conflict("nothing differs, so there is nothing to sign")
        verb = "Change the backups of" if self.settings.to else "Turn on backups for"
        remarks = [in_backup_words(remark) for remark in plan.change.remarks]
        return own_review(page, plan, verb, [*self.values.items()], remarks=remarks)

    def _review_admission(self, plan: apps.ChangePlan) -> PageData:
        page = self._page
        chosen = urlencode({name: self.values[name] for name in ("place", "every", "pause", "keep")})
        app = line_of(page.case)
        return own_review(
            page.with_case(plan.reservation_id),
            plan,
            f"Give {app} a login at",
            [*self.values.items()],
            after=f"/reservations/{self._planner.base.id}/backups/setup?{chosen}",
            remarks=[f"This is the first of two signatures. The second one sends the backups of {app} there."],
        )

    def _make_repository(self, store: BackupStore | None) -> Repository:
        destination = store.destination if store else self._read_destination()
        name = self._posted.get("repository", "")
        credentials = Credentials(self._posted.get("password", ""), self._posted.get("login", ""))
        if not (_REPOSITORY_NAME.fullmatch(name) and all(map(_CREDENTIAL.fullmatch, credentials))):
            raise InputError("the password of the backups is missing; a browser makes it from your key")
        return destination.make_repository(name, credentials)

    def _read_destination(self) -> BackupDestination:
        if self.values["place"] != _OWN_SERVER:
            raise InputError("choose where the backups go")
        try:
            destination = drafts.read_destination(self._posted.get("url", ""), {})
        except InputError as error:
            raise InputError(f"this {error.message}", path="url") from error
        kind = destination.url.partition(":")[0]
        typed = [self._posted.get(name, "").strip() for name in ("user", "secret")]
        if all(typed):
            return replace(destination, login=dict(zip(drafts.LOGIN_VARIABLES[kind], typed, strict=True)))
        if any(typed) or (kind == "s3" and not destination.login):
            raise InputError("type both parts of the login", path="secret")
        return destination

"""What the calls declare: names, blocks, one public method each; and how they are asked."""

import inspect
from types import MappingProxyType

import pykka
import pytest

from workloadmanager.actors import CallActor
from workloadmanager.engine import call_of
from workloadmanager.errors import Conflict, InputError, SchemaError
from workloadmanager.host.own_calls import CALLS


@pytest.mark.parametrize("name", CALLS)
def test_a_call_is_named_documented_and_shown_as_declared(world, name):
    """Its class, its help, its schema, and what a proxy shows of it."""
    actor, call = CALLS[name], call_of(CALLS[name])
    assert actor.__name__ == name.title().replace("_", "")
    assert call.help.splitlines()[0].endswith(".")
    assert ("```in" in call.help, "Errors: " in call.help) == (False, True)
    assert world.manager.actors[name].is_alive()  # which reads its schemas
    schema = world.manager.registry.get(f"actors.tfgrid.workloadmanager.{name}.in")
    assert [each.name for each in schema.properties] == [*call.required, *call.optional]
    assert all(each.help or each.reference for each in schema.properties)
    parameters = list(inspect.signature(getattr(actor, name)).parameters.values())[1:]
    assert all(one.kind is one.KEYWORD_ONLY and one.annotation is not one.empty for one in parameters)
    assert {each for each in dir(actor) if not each.startswith("_")} - set(dir(pykka.ThreadingActor)) == {name}


def test_a_call_through_a_proxy_is_checked_like_a_message(world):
    one = world.register()
    proxy = world.manager.actors["reservation_get"].proxy()
    assert proxy.reservation_get(reservation_id=str(one.id)).get().id == one.id
    with pytest.raises(InputError) as refused:
        proxy.reservation_get(reservation_idd=1).get()
    assert refused.value.call == "reservation_get"
    assert [problem.path for problem in refused.value.errors] == ["reservation_idd", "reservation_id"]
    with pytest.raises(InputError, match="by name"):
        proxy.reservation_get(1, 2).get()


def test_a_message_may_be_any_mapping_and_may_be_told(world):
    """Nobody waits for the answer to a told one, and a refusal ends nothing."""
    register = world.manager.actors["reservation_register"]
    register.tell({"reservation": {}})
    register.tell(
        MappingProxyType({"reservation": {"customer_tid": world.alice.tid, "data_reservation": world.order()}})
    )
    before = world.register().id
    assert world.call("reservation_get", reservation_id=before - 1).next_action == "create"


def test_blocks_that_do_not_fit_are_an_error_at_the_start(world):
    class Odd(CallActor):
        """Takes something else than it says.

        ```in
        a = (S)
        b = (S)
        ```

        ```out
        c = (S)
        ```
        """

        def odd(self, *, a, d=""):
            """Do nothing."""

    class Bare(CallActor):
        """Says nothing."""

        def bare(self):
            """Do nothing."""

    type("Prepared", (CallActor,), {"on_start": lambda _: None, "prepared": lambda _: None})  # hooks are no calls
    with pytest.raises(TypeError, match="other public attributes than its call: one, two"):
        type("Double", (CallActor,), {"one": lambda _: None, "two": lambda _: None})
    with pytest.raises(SchemaError, match="differ in b, d"):
        Odd(world.context())
    with pytest.raises(SchemaError, match="no block 'in'"):
        Bare(world.context())


def test_an_error_that_several_calls_share_names_each_of_them(world, monkeypatch):
    """The store may answer many changes with one error; here it is the phonebook."""
    shared, one = Conflict("the disk is full"), world.register()

    def fail(*_):
        raise shared

    monkeypatch.setattr(type(world.manager.phonebook), "keys_of", fail)
    refused = []
    for name in ("sign_farmer", "sign_delete"):
        with pytest.raises(Conflict, match="the disk is full") as caught:
            world.call(name, reservation_id=one.id, tid=1, signature="00")
        refused.append(caught.value)
    assert [error.call for error in refused] == ["sign_farmer", "sign_delete"]

"""The five dates at which the nodes' client was looked at, and what differs between them on the wire."""

from dataclasses import dataclass, replace


@dataclass(frozen=True, slots=True, kw_only=True)
class Epoch:
    """One build of the client."""

    name: str
    built: str  # the day of its commit
    workloads: str = "tfgrid.workloads.workload_manager"  # what the names of its calls begin with
    directory: str = "tfgrid.directory"  # the same for those on nodes and farms
    pooled: bool = False  # it keeps connections, instead of one for each call; every build is tried with both
    kubernetes: bool = True  # it knows that kind of workload
    deletes: bool = True  # it sends `workload_deleted` and `sign_delete`
    secret_environment: bool = True  # it knows that field of a container
    hypervisor: bool = True  # its proofs have that field
    honours_to_delete: bool = True  # a deletion in a poll makes it delete; until then only expiry did
    null_public_config: bool = False  # it sends a node without a public interface with null, not without the key
    passes_by_bad_content: bool = False  # a workload with bad content is left out alone
    moves_on: bool = True  # a reply that does not decode moves its cursor on by one
    dates_in_envelopes: bool = False  # `created` may be what a date may be, instead of a whole number
    embedded_results: bool = False  # `data_json` is a value beside a hex signature, not a text beside one in base64
    embedded_json: bool = False  # `json` of a reservation is a JSON value
    reserved_key: str = "resources"  # the argument of `update_reserved_capacity`; empty where that was not sent
    logs: bool = False  # it knows that field of a container
    hardware_addresses: bool = False  # its interfaces have `macaddress`

    def __str__(self):
        """Return its name."""
        return self.name


E1 = Epoch(
    name="E1",
    built="2019-11-15",
    workloads="default.workload_manager",
    directory="default",
    kubernetes=False,
    deletes=False,
    secret_environment=False,
    hypervisor=False,
    honours_to_delete=False,
    null_public_config=True,
    moves_on=False,
    reserved_key="",
)
E2 = Epoch(
    name="E2",
    built="2020-02-04",
    secret_environment=False,
    hypervisor=False,
    honours_to_delete=False,
    null_public_config=True,
    moves_on=False,
    reserved_key="",
)
E3 = Epoch(name="E3", built="2020-03-13", passes_by_bad_content=True, reserved_key="resource")
E4 = Epoch(
    name="E4", built="2020-03-19", pooled=True, dates_in_envelopes=True, embedded_results=True, embedded_json=True
)
E5 = Epoch(
    name="E5",
    built="2020-03-24",
    pooled=True,
    dates_in_envelopes=True,
    embedded_results=True,
    logs=True,
    hardware_addresses=True,
)

EPOCHS = (E1, E2, E3, E4, E5)
"""Each build as it was."""

CLIENTS = tuple(replace(epoch, pooled=pooled) for epoch in EPOCHS for pooled in (False, True))
"""Each build with a connection for each call, and with connections that it keeps."""

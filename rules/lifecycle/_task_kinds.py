"""The kinds of tasks: whose each one is, how lists, pages and messages word it, and whether it notifies."""

from collections.abc import Mapping
from typing import Final, Literal, NamedTuple, Self


class FreeTaskWording(NamedTuple):
    """The display texts for a farmer's to-do about a reservation that costs nothing."""

    action: str
    title: str
    one: str
    several: str
    mixed: str  # for several reservations, of which only some are free


class TaskKind(NamedTuple):
    """A kind of to-do for a customer, signer, farmer or node, with its wording in lists, pages and notifications."""

    owner: Literal["customer", "signer", "farmer", "node"]
    action: str  # follows "has to" on the command line
    title: str = ""  # what its owner reads on a page, and in a message
    advice: str = ""  # for a warning about a node
    resource: Literal["", "disk", "memory"] = ""  # what the apps in the pool of that node have nearly used up
    one: str = ""  # follows the owner's name on the operator's page
    several: str = ""  # likewise, with their number
    button: str = "View…"
    icon: str = "node"
    is_about_nodes: bool = False  # otherwise it is about reservations
    notifies: Literal["", "waits", "fails", "ends"] = "waits"  # its category in a user's preferences
    free: FreeTaskWording | None = None

    @property
    def is_about_money(self) -> bool:
        return self.icon == "pay"

    def worded(self, *, is_free: bool) -> Self:
        """Return it with the words for a reservation that costs nothing, if it is one."""
        if not (is_free and self.free):
            return self
        action, title, one, several, _ = self.free
        return self._replace(action=action, title=title, one=one, several=several, button="Accept…", icon="person")


TASK_KINDS: Final[Mapping[str, TaskKind]] = {
    "sign_customer": TaskKind(
        "customer",
        "sign as the customer",
        title="Sign the order",
        one="has to sign a reservation",
        several="has to sign {} reservations",
        button="Sign…",
        icon="person",
    ),
    "sign_provision": TaskKind(
        "signer",
        "sign for provision",
        title="Agree to the order of {customer}",
        one="is asked to agree to a reservation",
        several="is asked to agree to {} reservations",
        button="Agree…",
        icon="person",
    ),
    "pay": TaskKind(
        "customer",
        "pay",
        title="Pay {farmers}",
        button="Pay…",
        icon="pay",
    ),
    "sign_farmer": TaskKind(
        "farmer",
        "sign that they were paid",
        title="Confirm the payment of {customer}",
        one="has to confirm a payment",
        several="has to confirm {} payments",
        button="Confirm…",
        icon="pay",
        free=FreeTaskWording(
            "accept what is free",
            "Accept the order of {customer}",
            "has to accept a free order",
            "has to accept {} free orders",
            "has to answer {} orders",
        ),
    ),
    "set_workload_result": TaskKind("node", "report on workloads", notifies=""),
    "workload_deleted": TaskKind("node", "delete workloads", notifies=""),
    "sign_extend": TaskKind(
        "signer",
        "agree to an extension",
        title="Agree that {customer} uses it longer",
        one="is asked to agree to an extension",
        several="is asked to agree to {} extensions",
        button="Agree…",
        icon="person",
    ),
    "sign_extend_paid": TaskKind(
        "farmer",
        "sign that an extension is paid",
        title="Confirm the payment of {customer} for more time",
        one="has to confirm the payment of an extension",
        several="has to confirm the payment of {} extensions",
        button="Confirm…",
        icon="pay",
        free=FreeTaskWording(
            "accept a free extension",
            "Accept that {customer} uses it longer",
            "has to accept a free extension",
            "has to accept {} free extensions",
            "has to answer {} extensions",
        ),
    ),
    "sign_change": TaskKind(
        "signer",
        "agree to a change",
        title="Agree that {customer} changes it",
        one="is asked to agree to a change",
        several="is asked to agree to {} changes",
        button="Agree…",
        icon="person",
    ),
    "sign_change_paid": TaskKind(
        "farmer",
        "sign that more capacity is paid",
        title="Confirm the payment of {customer} for more capacity",
        one="has to confirm the payment of more resources",
        several="has to confirm {} payments for more resources",
        button="Confirm…",
        icon="pay",
        free=FreeTaskWording(
            "accept more capacity, which is free",
            "Accept that {customer} uses more capacity",
            "has to accept a free change",
            "has to accept {} free changes",
            "has to answer {} changes",
        ),
    ),
    "refund": TaskKind(
        "farmer",
        "return a payment",
        title="Return the payment of {customer}",
        one="has to return a payment",
        several="has to return the payments of {} reservations",
        icon="pay",
    ),
    "payment_returned": TaskKind(
        "customer",
        "say that a payment is back",
        title="Get your payment back",
        one="gets a payment back",
        several="gets the payments of {} reservations back",
        icon="pay",
    ),
    "end": TaskKind(
        "customer",
        "extend what ends soon, or copy its data",
        title="Extend it, or copy your data",
        one="should extend what ends soon, or copy its data",
        several="should extend {} that end soon, or copy their data",
        button="Extend…",
        icon="clock",
        notifies="ends",
    ),
    "look": TaskKind(
        "customer",
        "look at a workload that failed",
        title="Look at what failed",
        one="has a {} that {}",
        icon="container",
        notifies="fails",
    ),
    "upload": TaskKind(
        "customer",
        "run up, to finish an upload",
        title="Run workloadmanager up, to upload its code",
        one="has to finish an upload",
        several="has to finish uploads for {} reservations",
        icon="container",
        notifies="fails",
    ),
    "free_space": TaskKind(
        "customer",
        "enlarge a volume that is nearly full, or delete files",
        title="A volume is nearly full: make it larger, or delete files",
        one="has a volume that is nearly full",
        several="has nearly full volumes in {} reservations",
        icon="volume",
        notifies="fails",
    ),
    "free_port": TaskKind(
        "customer",
        "stop a program that has taken an open port",
        title="Another program has its port",
        one="has lost an open port",
        several="has lost open ports in {} reservations",
        icon="network",
        notifies="fails",
    ),
    "check_backups": TaskKind(
        "customer",
        "find out why a backup is overdue or damaged",
        title="Its backup is overdue",
        one="has a backup that is overdue or damaged",
        several="has overdue or damaged backups in {} reservations",
        icon="volume",
        notifies="fails",
    ),
    "check_certificate": TaskKind(
        "customer",
        "find why a certificate is not renewed",
        title="Its certificate was not renewed",
        one="has a certificate that ends soon",
        several="has certificates that end soon in {} reservations",
        icon="network",
        notifies="fails",
    ),
    "allow_pause": TaskKind(
        "customer",
        "allow backups a longer pause",
        title="Allow its backups a longer pause",
        one="has a backup that needs a longer pause",
        several="has backups that need a longer pause in {} reservations",
        button="Change…",
        icon="volume",
        notifies="fails",
    ),
    "outage": TaskKind(
        "customer",
        "ask the farmer about an offline node",
        is_about_nodes=True,
        notifies="fails",
    ),
    "nodes_approve": TaskKind(
        "farmer",
        "approve nodes",
        one="has to approve a node",
        several="has to approve {} nodes",
        is_about_nodes=True,
    ),
    "node_offline": TaskKind(
        "farmer",
        "bring nodes back online",
        one="has an offline node with running apps",
        several="has {} offline nodes with running apps",
        is_about_nodes=True,
        notifies="fails",
    ),
    "compare_payments": TaskKind("farmer", "compare `farm earnings` with the payments received", is_about_nodes=True),
    "node_clone": TaskKind(
        "farmer",
        "shut down the copy of a node, then resume it",
        title="Two machines use its key",
        advice=(
            "It is paused, because its apps can run twice, with different data. "
            "Shut the copy down, then resume the node."
        ),
        one="has a node that runs on two machines",
        several="has {} nodes that run on two machines",
        is_about_nodes=True,
        notifies="fails",
    ),
    "node_disk": TaskKind(
        "farmer",
        "free space on the disk of nodes",
        title="Its disk is nearly full",
        advice=(
            "It has no room for new volumes and containers. "
            "Delete other files, until more than a tenth of its bytes and inodes is free."
        ),
        one="has a node whose disk is nearly full",
        several="has {} nodes whose disks are nearly full",
        is_about_nodes=True,
        notifies="fails",
    ),
    "node_images": TaskKind(
        "farmer",
        "free space for images on nodes",
        title="Its space for images is nearly full",
        advice=(
            "When it is full, updates, health checks, backups and exec fail. "
            "Delete an app, or give the node a larger --image-space and restart the machine."
        ),
        one="has a node with little space for images",
        several="has {} nodes with little space for images",
        is_about_nodes=True,
        notifies="fails",
    ),
    "node_run": TaskKind(
        "farmer",
        "free space in /run of nodes",
        title="Its /run is nearly full",
        advice=(
            "When it is full, no container can start. On the machine, sudo workloadmanager node doctor prints the fix."
        ),
        one="has a node whose /run is nearly full",
        several="has {} nodes whose /run is nearly full",
        is_about_nodes=True,
        notifies="fails",
    ),
    "node_names": TaskKind(
        "farmer",
        "repair the name servers of nodes",
        title="None of its name servers answers",
        advice="Its apps find no names. On the machine, sudo workloadmanager node doctor prints the fix.",
        one="has a node that finds no names",
        several="has {} nodes that find no names",
        is_about_nodes=True,
        notifies="fails",
    ),
    "node_firewall": TaskKind(
        "farmer",
        "fix the firewall of nodes",
        title="Its firewall keeps containers from the internet, or visitors out",
        advice="On the machine, sudo workloadmanager node doctor prints the fix.",
        one="has to fix the firewall of a node",
        several="has to fix the firewalls of {} nodes",
        is_about_nodes=True,
        notifies="fails",
    ),
    "node_certificate": TaskKind(
        "farmer",
        "find why a certificate is not renewed at",
        title="A certificate of its gateway was not renewed",
        advice="On the machine, sudo workloadmanager node doctor prints the name and the reason.",
        one="has a gateway whose certificate ends soon",
        several="has {} gateways whose certificates end soon",
        is_about_nodes=True,
        notifies="fails",
    ),
    "node_pool": TaskKind(
        "farmer",
        "free space in the pool of nodes",
        title="Its pool is nearly full",
        advice="When it is full, no app can write. Delete files or an app, or give the node a larger --pool.",
        resource="disk",
        one="has a node whose pool is nearly full",
        several="has {} nodes whose pools are nearly full",
        is_about_nodes=True,
        notifies="fails",
    ),
    "node_memory": TaskKind(
        "farmer",
        "free memory on nodes",
        title="Its memory is nearly full",
        advice="When it is full, the largest process is killed. Stop an app, or give one a mem_limit.",
        resource="memory",
        one="has a node whose memory is nearly full",
        several="has {} nodes whose memory is nearly full",
        is_about_nodes=True,
        notifies="fails",
    ),
}
"""By the name that replies have in ``does``. That of a task which one call completes is the name of the call."""

RESERVATION_TASKS: Final = tuple(
    name for name, kind in TASK_KINDS.items() if kind.owner != "node" and not kind.is_about_nodes
)
"""What people have to do about reservations."""
NODE_WARNINGS: Final = {name: kind for name, kind in TASK_KINDS.items() if kind.advice}
"""What can be wrong with a node that is online."""

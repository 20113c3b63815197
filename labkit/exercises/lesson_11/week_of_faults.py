"""Lesson 11: run service.py with a program for orders, and let everything go wrong that goes wrong in a bad week."""

from labkit.base import checks
from labkit.exercises.lesson_11.shop_effects import Shop, shop
from labkit.lab import Lab, survival
from labkit.ledger import Event, Kind
from labkit.ledger.lab_actions import Action
from labkit.programs.program import Program
from labkit.results.one_run.run import Run

QUEUE = "orders"  # service.py declares it
ORDERS = 24
MIN_ORDERS = 16  # enough for each fault to hit an order in progress
WORKERS = ("Ada", "Ben", "Cleo")
# The lab cuts the connections if it can't restart the broker.
FAULTS = {
    Action.KILL: "kill",
    Action.DROP_ACK: "lost ack",
    Action.RESTART_BROKER: "restart",
    Action.CUT: "restart",
}


def start_service(lab: Lab, program: str, *names: str) -> list[Program]:
    """Start service.py for each name, and return them when they consume. Their orders are done by this ``program``."""
    for queue in (QUEUE, "failed"):
        lab.name(queue)  # service.py declares them, and the lab deletes them
    return lab.program("service.py", len(names), arguments=[program], names=names, consumers=QUEUE)


def bad_week(
    lab: Lab,
    program: str,
    *,
    orders: int = ORDERS,
    kill_worker: bool = True,
    drop_ack: bool = True,
    restart_broker: bool = True,
) -> tuple[Shop, Run]:
    """Run three workers on ``orders`` orders while the chosen faults happen, and return the shop and the run.

    The faults kill Ada, drop one of Ben's acknowledgements, and restart the broker. The mail server stalls the workers
    before each fault, so that it hits them in the middle of an order. Ada dies at the worst moment: her email has
    been accepted, but she doesn't know that yet.
    """
    checks.whole("orders", orders, least=MIN_ORDERS)
    open_shop, tap = shop(lab), lab.tap()
    ada, *_ = start_service(lab, program, *WORKERS)
    lab.publish(QUEUE, open_shop.orders(orders))
    lab.wait(lambda: len(open_shop.emails) > 3, "the first emails")
    with open_shop.withholding_replies():
        lab.wait(lambda: open_shop.unanswered == len(WORKERS), "an email from each worker")
        if kill_worker:
            ada.kill()
        if drop_ack:
            tap.swallow_ack("Ben")
    if drop_ack:
        lost = {Kind.DISCONNECTED, Kind.CRASHED}
        lab.wait(
            lambda: "Ben" in {event.worker for event in tap.ledger.events(lost)}, "Ben to lose his connection"
        )
    if restart_broker:
        with open_shop.stalled():
            lab.wait(lambda: open_shop.busy > 0, "a worker in the middle of an order")
            survival.interrupt(lab)
    # While no worker is connected, the run would look as if it were over.
    lab.wait(lambda: lab.depth(QUEUE)[1] > 0, "a worker to reconnect")
    return open_shop, lab.finish()


def orders_struck(run: Run) -> dict[str, set[str]]:
    """Return by fault the orders that a worker had in a bad week when it struck, and that were delivered again."""
    faults = [action for action in run.ledger.actions if action.what in FAULTS]
    struck: dict[str, set[str]] = {name: set() for name in FAULTS.values()}
    previous: dict[str | None, Event] = {}  # by order
    for delivery in run.ledger.events({Kind.DELIVERED, Kind.REDELIVERED}):
        if interrupted := previous.get(delivery.task_id):
            for fault in faults:
                if interrupted.time <= fault.time <= delivery.time and fault.client in (
                    "",
                    interrupted.worker,
                ):
                    struck[FAULTS[fault.what]].add(str(delivery.task_id))
                    break
        previous[delivery.task_id] = delivery
    return struck

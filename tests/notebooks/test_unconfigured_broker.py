"""Lessons 01 and 04 on a broker like those at work: it has the default statistics, and refuses transient queues."""

import nbformat
import pika
import pytest
from support.brokers.default_broker import default_broker
from support.notebooks.changed_lessons import learner_in
from support.notebooks.lessons import FOLDER

from labkit.exercises import lesson_04
from labkit.lab import Lab


@pytest.fixture(scope="module")
def strict_broker(rabbitmq, tmp_path_factory):
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("LABKIT_PERMIT_TRANSIENT", "false")
        with default_broker(tmp_path_factory.mktemp("strict")) as broker:
            yield broker


@pytest.fixture(autouse=True)
def labs_use_the_strict_broker(strict_broker, monkeypatch):
    monkeypatch.setenv("LABKIT_BROKER", "remote")
    monkeypatch.setenv("LABKIT_AMQP_URL", strict_broker.amqp_url)
    monkeypatch.setenv("LABKIT_MANAGEMENT_URL", strict_broker.management_url)


@pytest.mark.realtime
@pytest.mark.timeout(300)
def test_the_plot_of_lesson_01_shows_both_loads_until_they_are_gone(tmp_path):
    with learner_in("01", tmp_path) as learner:
        assert learner.value("lesson_01.refresh_interval(lab.broker)") == 5
        progress = learner.outcome("api-fetch")
        learner.run("api-plot", ("plt.show()", "lines = plt.gca().lines"))
        loads = learner.value(
            "{line.get_label(): dict(zip(samples, line.get_ydata().tolist())) for line in lines}"
        )
    assert progress.split()[-30:] == [str(number) for number in range(1, 31)]
    assert sorted(loads) == ["Ada", "Ben"]
    busy_until = {}
    for name, load in loads.items():
        busy_until[name] = max((seconds for seconds, count in load.items() if count), default=0)
        assert list(load.values())[-1] == 0, loads
    assert 0 < busy_until["Ben"] < busy_until["Ada"], loads


def test_the_experiment_of_lesson_04_runs_twice_with_only_the_durable_queues(tmp_path):
    with learner_in("04", tmp_path) as learner:
        if learner.value("lab.version") < (3, 13):
            pytest.skip("This version of RabbitMQ can't refuse transient queues.")
        learner.outcome("restart-run")
        learner.run("restart-run")
        assert learner.errors == []
        assert learner.value("[lab.depth(queue)[0] for queue in queues]") == [5, 5]


def test_the_starter_code_of_lesson_04_is_told_that_its_queue_is_not_durable():
    with Lab("strict") as lab, pika.Connection(lab.parameters("transient")) as connection:
        if lab.version < (3, 13):
            pytest.skip("This version of RabbitMQ can't refuse transient queues.")
        with pytest.raises(pika.exceptions.ConnectionClosedByBroker, match="541"):
            connection.channel().queue_declare("transient")
    cells = nbformat.read(FOLDER / "04_durability.ipynb", as_version=4).cells
    (source,) = (cell.source for cell in cells if cell.source.startswith("def keep("))
    names = {}
    exec(source.partition("lesson_04.keep.check")[0], names)
    message = lesson_04.keep.check(names["keep"]).message
    assert "The queue is not durable" in message and "doesn't allow such queues" in message
    assert "INTERNAL_ERROR" not in message

"""What the tests share: a real broker, a connection to it, and queues that are gone afterwards."""

import contextlib
import gc
import os
import signal
import sys
import uuid
from pathlib import Path

import hypothesis
import pika.exceptions
import pytest
from support.runner.needs import how_to_install, missing, missing_broker
from support.runner.run_settings import KEEP_BROKERS, SHARE_BROKER

pytest_plugins = [
    "support.runner.durations",
    "support.runner.parallel",
    "support.runner.reserve",
    "support.runner.selection",
    "support.runner.threads",
    "support.runner.undecided",
]
pytest.register_assert_rewrite("support.notebooks.core_load_charts", "support.runner.reserve")

ROOT = Path(__file__).resolve().parents[1]
gc.set_threshold(50_000)  # objects between two collections; with Python's 700 these take a tenth of the time
# Container images set this. Every kernel and program that a test starts would then compile its modules again.
os.environ.pop("PYTHONDONTWRITEBYTECODE", None)
# NumPy's idle threads spin for a tenth of a second in each of them.
os.environ.setdefault("OPENBLAS_NUM_THREADS", "1")
if (
    signal.getsignal(signal.SIGINT) is signal.SIG_IGN
):  # begun in the background: what we start would inherit that
    signal.signal(signal.SIGINT, signal.default_int_handler)
process = os.environ.pop("PYTEST_XDIST_WORKER", None)  # ours, and not that of the programs that we start
keeps_broker = process and os.environ.pop(KEEP_BROKERS, None)
if process and os.environ.pop(SHARE_BROKER, None):
    process = None
if process:  # of a parallel run: each has a broker of its own, which ``labkit test`` ends if we cannot
    own = f"{os.environ['PYTEST_XDIST_TESTRUNUID']}-{process}"
    os.environ["LABKIT_HOME"] = str(Path(os.environ.get("LABKIT_HOME", ROOT)) / ".labkit" / "tests" / own)
    os.environ["COMPOSE_PROJECT_NAME"] = f"{os.environ.get('COMPOSE_PROJECT_NAME', 'labkit-test')}-{own}"
    for name in ("LABKIT_AMQP_PORT", "LABKIT_MANAGEMENT_PORT", "LABKIT_PROMETHEUS_PORT"):
        os.environ.pop(name, None)  # only one broker can have it

from support.runner.reserve import is_reserve  # noqa: E402
from support.runner.tripwire import Tripwire  # noqa: E402

import labkit.setup.fast_jupyter  # noqa: E402, F401 (before Jupyter's packages)
from labkit import brokers, management  # noqa: E402
from labkit.brokers.compose_broker import ComposeBroker  # noqa: E402
from labkit.brokers.private_broker import PrivateBroker  # noqa: E402
from labkit.brokers.remote_broker import RemoteBroker  # noqa: E402
from labkit.errors import LabError  # noqa: E402
from labkit.lab import Lab  # noqa: E402
from labkit.ledger import Ledger  # noqa: E402
from labkit.setup import bootstrap, jupyter_settings, python_packages, system_packages  # noqa: E402 (the home is read when it is imported)
from labkit.setup.docker_cli import engine_answers  # noqa: E402
from labkit.setup.find_programs import find_rabbitmq  # noqa: E402
from labkit.tap import Tap  # noqa: E402
from labkit.teaching.classroom.sandbox import find_sandbox  # noqa: E402

LEARNERS, NIGHT_LEARNERS = 3, 30
NIGHT_STORMS = 100
SECONDS_PER_DOT = 0.03  # of a task in the shared lab
SHOWN = "(document.querySelector('#jp-main-dock-panel') || document.body).innerText"  # of JupyterLab only the notebook
UNUSED_BROWSER_FEATURES = (
    # The address bar's popups take about two seconds of processor time for every new page.
    "WebUIOmniboxPopup",
    "WebUIOmniboxAimPopup",
    # This list replaces Playwright's own, so it repeats the features that affect the tests or use the network.
    "AimEnabled",
    "AvoidCorsURLLoaderRestartOnRedirect",
    "AvoidUnnecessaryBeforeUnloadCheckSync",
    "DestroyProfileOnBrowserClose",
    "HttpsFirstBalancedModeAutoEnable",
    "HttpsUpgrades",
    "LensOverlay",
    "MediaRouter",
    "NetworkTimeServiceQuerying",
    "OptimizationHints",
    "PaintHolding",
    "PreconnectToSearch",
    "TcpPortRandomizationWin",
    "ThirdPartyStoragePartitioning",
)
BROWSER_OPTIONS = [
    "--disable-gpu",
    "--disable-quic",
    f"--disable-features={','.join(UNUSED_BROWSER_FEATURES)}",
]

# By default, Hypothesis fails a test whose examples are slow to generate or to run. It also draws other examples in
# every run, so that a rare one would fail somebody else's change.
hypothesis.settings.register_profile(
    "any speed",
    hypothesis.settings(),
    deadline=None,
    derandomize=True,
    suppress_health_check=[hypothesis.HealthCheck.too_slow],
)
hypothesis.settings.load_profile("any speed")

bootstrap.make_importable()  # for the kernels and programs that tests start, in whatever folder
os.environ["JUPYTER_PATH"] = str(jupyter_settings.LESSON_KERNEL)  # as for those of the lab's JupyterLab


def pytest_addoption(parser):
    parser.addoption("--storms", type=int, default=None, help="how many storms to run (tests/storms)")
    parser.addoption("--storm-seed", type=int, default=None, help="run this one storm again")
    parser.addoption("--pairs", action="store_true", help="run every pair of settings (test_pairs)")
    parser.addoption("--pairs-seed", type=int, default=1, help="pack the pairs into other cases")
    parser.addoption(
        "--leftovers", type=int, default=None, help="kill every lesson's kernel so often (test_leftovers)"
    )
    parser.addoption(
        "--learners",
        type=int,
        default=None,
        help="how many run a lesson in one class (tests/teaching/classroom)",
    )


def pytest_generate_tests(metafunc):
    """A test of ``tests/storms`` runs once for each seed: for the ``STORMS`` of its file, unless more are asked for."""
    if few := getattr(metafunc.module, "STORMS", None):
        one, many = metafunc.config.getoption("--storm-seed"), metafunc.config.getoption("--storms")
        seeds = [one] if one is not None else range(many or few)
        metafunc.parametrize("seed", seeds, ids=lambda seed: f"seed-{seed}")


def pytest_configure(config):
    config.pluginmanager.register(Tripwire())
    night = config.option.night
    if config.option.learners is None:
        config.option.learners = NIGHT_LEARNERS if night else LEARNERS
    if config.option.storms is None and night:
        config.option.storms = NIGHT_STORMS


def pytest_collection_finish():
    gc.freeze()  # thousands of tests, which the garbage collector would look through again and again


def pytest_terminal_summary(terminalreporter):
    """List the notebooks that ran from top to bottom (support/notebooks/cell_log.py)."""
    reports = [*terminalreporter.getreports("passed"), *terminalreporter.getreports("failed")]
    lines = {line for report in reports for name, line in report.user_properties if name == "code cells"}
    if lines:
        terminalreporter.section("notebooks")
        terminalreporter.line("\n".join(sorted(lines)))


@pytest.fixture(scope="session")
def rabbitmq():
    """Declare that a test starts a broker of its own (support/runner/needs.py). That takes RabbitMQ or Docker."""
    try:
        find_rabbitmq()
    except LabError as error:
        if not engine_answers():
            missing_broker(error)


@pytest.fixture(scope="session")
def installation():
    """Declare that a test installs packages or programs (support/runner/needs.py). They share uv's download."""
    try:
        with bootstrap.exclusive_lock():
            python_packages.prepare_uv()
    except LabError as error:
        missing(str(error))


@pytest.fixture(scope="session")
def any_bubblewrap(installation, tmp_path_factory):
    """The path of a bubblewrap that works here, or the error that says why not. Classes find the same download."""
    try:
        return find_sandbox(tmp_path_factory.mktemp("trial")).program
    except LabError as error:
        return error


@pytest.fixture(scope="session")
def bubblewrap(any_bubblewrap):
    """The path of bubblewrap, for a test that needs a sandbox."""
    if sys.platform != "linux":
        pytest.skip(str(any_bubblewrap))
    if isinstance(any_bubblewrap, LabError):
        missing(str(any_bubblewrap))
    return any_bubblewrap


@pytest.fixture(scope="session")
def mypy():
    """The command that runs mypy."""
    return [sys.executable, "-m", "mypy"]


@pytest.fixture(scope="session")
def broker(request):
    """The broker that this checkout uses, running; stopped at the end unless it ran before.

    That of a process of a parallel run is its own, and is thrown away.
    """
    try:
        found = brokers.find()
        was_running = found.running()
        found.start()
    except LabError as error:
        missing_broker(error)
    yield found
    if process and keeps_broker and not is_reserve(request.config, process):
        return
    if process and found.can_restart:
        found.delete()
    elif not was_running and found.can_restart:
        found.stop()


@pytest.fixture(scope="module")
def shared_lab(broker, request):
    """One lab for all tests of a file; a test takes ``lab``, a module-scoped fixture may take this."""
    speed = getattr(request.module, "SECONDS_PER_DOT", SECONDS_PER_DOT)
    name = request.module.__name__.rpartition(".")[2]
    with Lab(name, broker=broker, seconds_per_dot=speed, progress=False) as opened:
        yield opened


@pytest.fixture
def lab(shared_lab):
    """The lab of this file in a new experiment, without workers, programs, taps and queues of the test before.

    ``SECONDS_PER_DOT`` in the test file sets how long a task takes. What the lab says is printed: ``capsys`` has it.
    Policies, users and virtual hosts stay until the end of the file.
    """
    speed = shared_lab.seconds_per_dot
    shared_lab.begin()
    yield shared_lab
    for tap in list(shared_lab.taps):
        tap.close()
    shared_lab.begin()
    shared_lab.seconds_per_dot = speed
    shared_lab.delete_queues()


@pytest.fixture(scope="module")
def shared_cluster(rabbitmq, tmp_path_factory):
    """Three private nodes, or containers where these are asked for; made for the tests, and thrown away after them."""
    root = tmp_path_factory.mktemp("checkout")
    compose = os.environ.get("LABKIT_BROKER") == "compose"
    cluster = ComposeBroker(root=root, cluster=True) if compose else PrivateBroker(root=root, cluster=True)
    try:
        cluster.require_engine() if compose else cluster.require_program()
    except LabError as error:
        missing_broker(error)
    yield cluster
    cluster.delete(on_progress=lambda _: None)


@pytest.fixture
def cluster(shared_cluster):
    """All three running, whatever the test before has done to them."""
    # The nodes share the cores with each other, and with the brokers of up to five other test processes.
    shared_cluster.start(
        timeout=len(shared_cluster.nodes) * brokers.START_TIMEOUT, on_progress=lambda _: None
    )
    return shared_cluster


@pytest.fixture
def own_user(broker):
    """A user with a queue ``orders`` in a virtual host, who may create no other one."""
    with management.of(broker) as api:
        if "administrator" not in api.get("whoami")["tags"]:
            pytest.skip("Here the lab may create no users.")
        api.put("users/somebody", {"password": "p", "tags": "management"})
        api.create_vhost("company", {}, user="somebody")
        api.create_vhost("company", {}, user=broker.username)
        company = RemoteBroker(f"amqp://somebody:p@{broker.address()}/company", broker.management_url)
        with pika.BlockingConnection(company.parameters("company")) as connection:
            for queue in ("orders", "orders.parked"):
                connection.channel().queue_declare(queue, durable=True)
                connection.channel().basic_publish("", queue, b"1")
        yield company
        api.delete_tenant("vhosts", "company")
        for name in ("company-lab", "company-lab-2"):
            api.delete_tenant("vhosts", name)
        api.delete_tenant("users", "somebody")


@pytest.fixture
def home(broker, request):
    """The broker as the test's ``lab`` sees it, in the lab's virtual host; or else the broker."""
    return request.getfixturevalue("lab").broker if "lab" in request.fixturenames else broker


@pytest.fixture
def connection(home):
    """A connection of the test's own."""
    opened = brokers.connect(home.parameters("test"))
    yield opened
    with contextlib.suppress(pika.exceptions.AMQPError):
        opened.close()


@pytest.fixture
def channel(connection):
    """A channel of the test's own."""
    return connection.channel()


@pytest.fixture
def new_queue(home):
    """A function that makes up names of queues, ``new_queue("orders")``; the queues are deleted afterwards."""
    names = []

    def name(prefix="test"):
        names.append(f"{prefix}-{uuid.uuid4().hex[:8]}")
        return names[-1]

    yield name
    if names:
        home.wait_ready(60)  # the test may have restarted it
        for each in names:
            # A connection for each: some refusals (a queue whose leader is not elected yet) end it.
            with (
                contextlib.suppress(pika.exceptions.AMQPError, LabError),
                brokers.connect(home.parameters("test clears away")) as connection,
            ):
                connection.channel().queue_delete(each)


@pytest.fixture
def queue(new_queue):
    """The name of a queue that does not exist yet and is deleted afterwards."""
    return new_queue()


@pytest.fixture
def ledger():
    """An empty one."""
    return Ledger()


@pytest.fixture
def tap(home, ledger):
    """A tap before the broker that tells the ledger."""
    with Tap(home.parameters("tap"), ledger) as opened:
        yield opened


@pytest.fixture
def connect(tap):
    """A function that connects bare pika by way of the tap, under a name."""
    opened = []

    def connected(name):
        parameters = pika.URLParameters(str(tap.parameters))
        parameters.client_properties = {"connection_name": name}
        opened.append(pika.BlockingConnection(parameters))
        return opened[-1]

    yield connected
    for connection in opened:
        with contextlib.suppress(pika.exceptions.AMQPError):  # the tap may be closed, or have cut it off
            connection.close()


@pytest.fixture(scope="session")
def browser():
    """Chromium, without a window."""
    sync_api = pytest.importorskip("playwright.sync_api")
    chromium = system_packages.browser()
    if chromium is None:
        missing(how_to_install("chromium"))
    with sync_api.sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=str(chromium), args=BROWSER_OPTIONS)
        yield browser
        browser.close()


@pytest.fixture
def page(browser, request):
    """A page as large as a projector's; what it says is printed when the test fails."""
    with opened_page(browser, request) as page:
        yield page


@contextlib.contextmanager
def opened_page(browser, request):
    """What ``page`` is, for as long as the block runs."""
    page = browser.new_page(viewport={"width": 1280, "height": 720})
    failed, complaints = request.session.testsfailed, []
    page.on("console", lambda message: message.type == "error" and complaints.append(message.text))
    yield page
    if request.session.testsfailed > failed:
        print(page.url, page.evaluate(SHOWN)[-4000:], *complaints[-20:], sep="\n")
    page.close()

"""RabbitMQ's management page opens from JupyterLab without a login form, for the server's own user alone."""

import sys
from pathlib import Path
from urllib.parse import quote

import pytest
import requests
from support.base.servers import free_port
from support.browser import anonymous_requests
from support.commands.terminal import Program
from support.waiting import PATIENCE, until

from labkit import management
from labkit.brokers import connect
from labkit.setup.jupyter_settings import VARIABLES
from labkit.teaching.classroom import management_proxy

pytestmark = pytest.mark.own_broker
TOKEN = "secret"
QUEUE = "jobs / of <Ada>"
READ_JUPYTERS_API = "fetch('/api/contents').then((answer) => answer.status, () => 'refused')"
PUBLIC_HANDLERS = {
    # They check a ticket or the login themselves; anonymous_requests.py tries each of them.
    "labkit.teaching.classroom.management_proxy.PartOfPage",
    "jupyter_server.base.handlers.PrometheusMetricsHandler",
    # Scripts, styles and icons that come with the packages
    "jupyter_server.base.handlers.FileFindHandler",
    "jupyter_server.base.handlers.PublicStaticFileHandler",
    "jupyterlab_server.themes_handler.ThemesHandler",
    "voila.static_file_handler.MultiStaticFileHandler",
    "voila.static_file_handler.TemplateStaticFileHandler",
    # Logging in and out, redirects, and Jupyter's version number
    "jupyter_server.auth.login.LoginFormHandler",
    "jupyter_server.auth.logout.LogoutHandler",
    "jupyter_server.base.handlers.RedirectWithParams",
    "jupyter_server.base.handlers.TrailingSlashHandler",
    "jupyter_server.services.contents.handlers.NotebooksRedirectHandler",
    "jupyter_server.base.handlers.APIVersionHandler",
}


@pytest.fixture(scope="module")
def root(tmp_path_factory):
    """Return the folder that JupyterLab serves."""
    folder = tmp_path_factory.mktemp("jupyter")
    (folder / anonymous_requests.PRIVATE_PICTURE).write_bytes(b"the learner's own")
    return folder


@pytest.fixture(scope="module")
def server(broker, root):
    """Return the address of a JupyterLab with the lab's configuration and all extensions, Voila included."""
    port = free_port()
    address = f"http://127.0.0.1:{port}"
    command = [
        sys.executable,
        "-m",
        "labkit.setup.fast_jupyter",
        "jupyterlab",
        "--no-browser",
        "--allow-root",
    ]
    options = [f"--port={port}", "--ServerApp.jpserver_extensions=support.browser.route_list=True"]
    environment = {"JUPYTER_TOKEN": TOKEN, "PYTHONPATH": Path(__file__).parents[2], **VARIABLES}
    with Program(*command, *options, cwd=root, **environment):
        until(lambda: answers(address), "JupyterLab")
        yield address


def answers(address):
    try:
        return requests.get(f"{address}/api", timeout=5).ok
    except requests.ConnectionError:
        return False


@pytest.fixture
def at(server, broker):
    """Return a function that makes the URL of a page."""
    host = broker.management_url.partition("//")[2]
    return lambda path, host=host: f"{server}/labkit/management/{host}/{path}"


@pytest.fixture
def queue(broker):
    with connect(broker.parameters("a test")) as connection:
        channel = connection.channel()
        channel.queue_declare(QUEUE, durable=True)
        yield QUEUE
        channel.queue_delete(QUEUE)


def test_a_queues_page_opens_without_a_login_form_in_a_sandbox(at, queue, page):
    page.goto(at(f"?token={TOKEN}&vhost=%2F#/queues/%2F/{quote(queue, safe='')}"))
    page.get_by_role("heading", name=f"Queue {queue}").wait_for()
    page.get_by_role("heading", name="Publish message").click()
    page.locator("form[action='#/exchanges/publish'] textarea").fill("hello")  # a change, not only a look
    page.get_by_role("button", name="Publish message").click()
    page.get_by_text("Message published").wait_for()
    page.get_by_role("link", name="Queues").click()
    page.get_by_role("link", name=queue).wait_for()
    assert page.locator("#show-vhost").input_value() == "/"
    assert page.evaluate(READ_JUPYTERS_API) == "refused"


# A small UI that does what RabbitMQ's does on its development branch, where the scripts are modules: it keeps the
# login in the storage, and reloads unless the storage has the broker's version.
MODULES = {
    "": '<head><script src="js/main.js" type="module"></script><script src="js/prefs.js" type="module"></script>',
    "js/prefs.js": "export const read = (name) => localStorage.getItem(`rabbitmq.${name}`);",
    "js/main.js": """
        import { read } from "./prefs.js";
        const headers = { Authorization: `${read("auth-scheme")} ${read("credentials")}` };
        const version = await fetch("api/version", { headers });
        const reloads = (await version.text()) !== read("version");
        document.body.innerHTML = `<h1>status ${version.status}, reloads: ${reloads}</h1>`;
    """,
    "api/version": '"4.5.0"',
}


def test_a_ui_of_javascript_modules_is_logged_in_too(page):
    address = "http://127.0.0.1/modules/"  # the browser never connects: ``answer`` gets all its requests

    def answer(route):
        path = route.request.url.removeprefix(address)
        body = MODULES[path].encode()
        headers = {"Access-Control-Allow-Origin": "*", "Content-Type": "text/javascript"}
        if not path:
            body = management_proxy.with_login(body)
            headers = {"Content-Security-Policy": management_proxy.SANDBOX, "Content-Type": "text/html"}
        if path.startswith("api/") and route.request.headers.get("authorization") != management_proxy.LOGIN:
            route.fulfill(status=403, headers=headers)
        else:
            route.fulfill(body=body, headers=headers)

    page.route("**/*", answer)
    page.goto(address)
    assert page.get_by_role("heading").inner_text() == "status 200, reloads: false"


def test_nobody_else_can_use_it(at, server):
    answer = requests.get(at(""), timeout=PATIENCE)
    assert "/login" in answer.url and "RabbitMQ" not in answer.text
    with requests.Session() as browser:  # another website uses the user's cookies, but cannot read the page
        browser.get(f"{server}/lab?token={TOKEN}", timeout=PATIENCE)
        for client in (requests, browser):
            assert client.get(at("api/overview"), timeout=PATIENCE).status_code == 403
            assert client.put(at("api/vhosts/theirs"), json={}, timeout=PATIENCE).status_code == 403


def test_it_leads_to_the_labs_own_broker_alone(at, server):
    other = server.partition("//")[2]
    answer = requests.get(at("", other), headers={"Authorization": f"token {TOKEN}"}, timeout=PATIENCE)
    assert answer.status_code == 502
    assert f"The lab has no broker running at {other}" in answer.text


def test_a_stranger_is_refused_whatever_the_method_and_the_spelling(server, broker):
    picture = requests.get(
        f"{server}/files/{anonymous_requests.PRIVATE_PICTURE}?token={TOKEN}", timeout=PATIENCE
    )
    assert picture.content == b"the learner's own", "there is something to protect"
    assert anonymous_requests.open_doors(server, broker.management_url.partition("//")[2]) == {}
    with management.of(broker) as api:
        assert anonymous_requests.VHOST not in [vhost["name"] for vhost in api.get("vhosts")]


@pytest.mark.parametrize("ticket", ["", "Basic Z3Vlc3Q6Z3Vlc3Q=", "Basic é"])
def test_nothing_but_the_pages_ticket_opens_the_api(at, ticket):
    assert (
        requests.get(at("api/whoami"), headers={"Authorization": ticket}, timeout=PATIENCE).status_code == 403
    )


def test_static_files_can_only_be_read_after_a_login_and_stay_in_the_sandbox(at):
    folder = requests.get(at(f"?token={TOKEN}"), timeout=PATIENCE).url.partition("?")[0]
    script = requests.get(f"{folder}js/main.js", timeout=PATIENCE)
    assert script.ok and script.headers["Content-Security-Policy"].startswith("sandbox")
    assert requests.post(f"{folder}js/main.js", timeout=PATIENCE).status_code == 403
    assert requests.get(f"{folder}api/whoami", timeout=PATIENCE).status_code == 403
    assert "/login" in requests.get(folder, timeout=PATIENCE).url
    # A tab from before a restart of the server
    assert requests.get(at(f"ui-0123/?token={TOKEN}"), timeout=PATIENCE).url.startswith(folder)


def test_only_known_handlers_answer_without_a_login(server, root):
    """A new route needs a login, or a line in PUBLIC_HANDLERS that says why it doesn't."""
    listing = root / "public-handlers.txt"
    names = until(lambda: listing.exists() and listing.read_text().split(), "the list of handlers")
    assert set(names) - PUBLIC_HANDLERS == set()
    assert "labkit.teaching.classroom.management_proxy.PartOfPage" in names

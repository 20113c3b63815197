"""What a visitor who has not logged in might ask of the lab's JupyterLab, sent exactly as it is spelled."""

import contextlib
import http.client
import ssl
from urllib.parse import urlsplit

METHODS = ("GET", "HEAD", "POST", "PUT", "PATCH", "DELETE")
REFUSED = (400, 403, 404, 405)
PRIVATE_PICTURE = "private.png"  # tests put this file into the server's root folder
VHOST = "made-by-a-stranger"
API_SPELLINGS = (
    "api/{}",
    "./api/{}",
    "/api/{}",
    "%61pi/{}",
    "%2e/api/{}",
    "js/../api/{}",
    "js/%2e%2e/api/{}",
    "js/.%2E/api/{}",
    "js/..%2Fapi/{}",
    "js\\..\\api/{}",
    "js/main.js/../../api/{}",
    "js/../api/{}?main.js",
    "js/../api/{}/main.js",
)
OTHER_ROUTES = (
    f"files/{PRIVATE_PICTURE}",
    f"voila/files/{PRIVATE_PICTURE}",
    f"voila/render/{PRIVATE_PICTURE}",
    f"voila/static/../files/{PRIVATE_PICTURE}",
    "voila",
    "voila/tree",
    "voila/api/contents",
    "api/contents",
    "api/terminals",
    "lab",
    "metrics",
)


def send(server, method, path):
    """Send a request without credentials and return the response. ``requests`` would normalize the path."""
    address = urlsplit(server)
    if address.scheme == "https":
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname = False
        context.verify_mode = ssl.CERT_NONE  # a class signs its own certificate
        connection = http.client.HTTPSConnection(address.netloc, timeout=60, context=context)
    else:
        connection = http.client.HTTPConnection(address.netloc, timeout=60)
    body = b"{}" if method in ("POST", "PUT", "PATCH") else None
    with contextlib.closing(connection):
        connection.request(method, f"{address.path}/{path}", body, {"Content-Type": "application/json"})
        response = connection.getresponse()
        response.read()
        return response


def is_refused(response):
    """Return True for a refusal, which includes being sent to the login page."""
    return response.status in REFUSED or "login" in response.getheader("Location", "").replace(
        "oauth2", "login"
    )


def open_doors(server, management_address):
    """Return every request that ``server`` did not refuse, with its status."""
    proxy = f"labkit/management/{management_address}/"
    paths = [proxy, f"{proxy}index.html", f"{proxy}cli/rabbitmqadmin", *OTHER_ROUTES]
    paths += [f"{proxy}js/main.js", f"{proxy}ui-{'0' * 32}/js/main.js"]
    for target in ("whoami", f"vhosts/{VHOST}"):
        paths += [proxy + spelling.format(target) for spelling in API_SPELLINGS]
    responses = {f"{method} {path}": send(server, method, path) for path in paths for method in METHODS}
    return {request: response.status for request, response in responses.items() if not is_refused(response)}

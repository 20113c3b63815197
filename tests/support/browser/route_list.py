"""A server extension for tests: it writes the handlers that answer without a login to ``public-handlers.txt``."""

from pathlib import Path

from jupyter_server.base.handlers import JupyterHandler
from tornado.ioloop import IOLoop


def _jupyter_server_extension_points():
    return [{"module": __name__}]


def _load_jupyter_server_extension(server):
    IOLoop.current().add_callback(write_public_handlers, server)  # once every extension has added its routes


def write_public_handlers(server):
    denies_by_default = not server.allow_unauthenticated_access
    names = {
        f"{handler.__module__}.{handler.__name__}"
        for handler in handlers(server.web_app.default_router)
        if not (denies_by_default and issubclass(handler, JupyterHandler)) or allows_strangers(handler)
    }
    Path(server.root_dir, "public-handlers.txt").write_text("\n".join(names))


def handlers(router):
    for rule in router.rules:
        if isinstance(rule.target, type):
            yield rule.target
        else:
            yield from handlers(rule.target)


def allows_strangers(handler):
    methods = [getattr(handler, name.lower()) for name in handler.SUPPORTED_METHODS if name != "OPTIONS"]
    return any(getattr(method, "__allow_unauthenticated", False) for method in methods)

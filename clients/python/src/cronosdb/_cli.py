"""The command that runs a worker."""

import argparse
import importlib
import logging
import sys
from pathlib import Path

from ._app import App
from ._errors import CronosError
from ._worker import CONCURRENCY_DEFAULT, GRACE_DEFAULT, Worker


def main() -> None:
    parser = argparse.ArgumentParser(
        prog="cronosdb-worker",
        description="Runs the tasks and workflows of an app until SIGTERM or Ctrl-C.",
    )
    parser.add_argument("app", help="module, or module:name if the App is not called app")
    parser.add_argument(
        "-c",
        "--concurrency",
        type=int,
        default=CONCURRENCY_DEFAULT,
        help="jobs of each task that run at a time (default: %(default)s)",
    )
    parser.add_argument("--only", help="the tasks and workflows to run, separated by commas")
    parser.add_argument(
        "--grace",
        type=float,
        default=GRACE_DEFAULT,
        help="seconds that running jobs have to finish at a stop (default: %(default)s)",
    )
    parser.add_argument(
        "-l", "--log-level", choices=["debug", "info", "warning", "error"], default="info"
    )
    options = parser.parse_args()

    module_name, _, name = options.app.partition(":")
    sys.path.insert(0, str(Path.cwd()))
    try:
        module = importlib.import_module(module_name)
    except ModuleNotFoundError as error:
        # A missing dependency of the module is reported with its traceback.
        if not f"{module_name}.".startswith(f"{error.name}."):
            raise
        parser.error(f"there is no module {module_name!r} in {Path.cwd()} or on the path")
    app = getattr(module, name or "app", None)
    if not isinstance(app, App):
        parser.error(f"{module_name}.{name or 'app'} must be a cronosdb.App: got {app!r}")

    # This does nothing if the module has configured logging.
    layout = "%(asctime)s %(levelname)s %(name)s: %(message)s"
    logging.basicConfig(level=options.log_level.upper(), format=layout)
    only = None if options.only is None else options.only.split(",")
    try:
        worker = Worker(app, only=only, concurrency=options.concurrency, grace=options.grace)
    except ValueError as error:
        parser.error(str(error))
    try:
        worker.run()
    except CronosError as error:
        sys.exit(f"cronosdb-worker: {error}")

"""Tasks and workflows: the objects that the decorators of an app return.

A payload is one JSON value, so that every language can produce and read it. It is an object with
the function's arguments by name. A function with a single positional-only parameter, as in
`def resize(data, /)`, has the whole payload in that parameter.
"""

import functools
import inspect
import itertools
import json
from abc import ABC, abstractmethod
from collections.abc import Callable, Coroutine, Iterable, Mapping
from typing import Any, ClassVar, Generic, ParamSpec, TypedDict, TypeVar, Unpack, cast

from ._blocking import blocking
from ._calls import Call, CallOptions, check_options
from ._client import Client
from ._connection import Command
from ._errors import PermanentError
from ._handles import WORKFLOW_TOPIC_PREFIX, Handle, RunHandle
from ._retry import Retry, policy_of
from ._values import Duration, to_json, to_ms, to_workflow_json

P = ParamSpec("P")
R = TypeVar("R")
H_co = TypeVar("H_co", bound=Handle[Any], covariant=True)

_SETTING_KEYWORDS = {"version": "VERSION", "timeoutMs": "TIMEOUT", "retentionMs": "RETENTION"}


class _CommonOptions(TypedDict, total=False):
    name: str
    """Identifies it in all languages. Default: the name of the function."""
    concurrency: int
    """How many of its jobs or runs one worker executes at a time. Default: the worker's setting."""
    remote: bool
    """Another program executes it. The function only declares the parameters and the result."""
    cron: str
    """A schedule that calls it without arguments. Workers declare it when they connect."""
    timezone: str
    """The IANA time zone of `cron`. Default: UTC."""


class TaskOptions(_CommonOptions, total=False):
    retry: Retry
    timeout: Duration
    """An attempt that takes longer fails."""
    dead_letter_topic: str
    """The task that gets a copy of each job that has failed its last attempt."""


class WorkflowOptions(_CommonOptions, total=False):
    retry: Retry
    """The default for the steps."""
    timeout: Duration
    """A run that takes longer, including its waits, is cancelled."""
    retention: Duration
    """How long a finished run is kept. Default: 7 days."""
    version: int
    """Workers with a lower version leave the runs of this version to others. Default: 0."""


class Definition(ABC, Generic[P, H_co]):
    is_workflow: ClassVar[bool]

    def __init__(self, client: Client, function: Callable[..., Any], options: Mapping[str, Any]):
        if not callable(function):
            raise TypeError(f"Expected a function, or options such as name=: got {function!r:.80}")
        # This reports an invalid policy at the definition, and not at its first use.
        policy_of(options.get("retry"))
        functools.update_wrapper(cast(Any, self), function, updated=())
        self.function = function
        self.name: str = options.get("name") or function.__name__
        self.topic = WORKFLOW_TOPIC_PREFIX + self.name if self.is_workflow else self.name
        self.is_async = inspect.iscoroutinefunction(function)
        self._client = client
        self._options = options
        self._job_retry: Retry | None = None if self.is_workflow else options.get("retry")
        self._settings: dict[str, int] = {}
        parameters = list(inspect.signature(function).parameters.values())[self.is_workflow :]
        self._signature = inspect.Signature(parameters)
        kinds = [parameter.kind for parameter in parameters]
        self._takes_payload = kinds == [inspect.Parameter.POSITIONAL_ONLY]
        unnamed = {inspect.Parameter.POSITIONAL_ONLY, inspect.Parameter.VAR_POSITIONAL}
        if not self._takes_payload and unnamed.intersection(kinds):
            raise TypeError(
                f"{self.name}{self._signature} must have parameters that can be passed by name, "
                "or a single positional-only parameter"
            )
        required = (each for each in parameters if each.kind is not each.VAR_KEYWORD)
        if "cron" in options and any(each.default is each.empty for each in required):
            raise TypeError(f"cron passes no arguments to {self.name}(): use app.schedule()")

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self.name}>"

    @abstractmethod
    def handle(self, id: str) -> H_co:
        """Returns the handle for an id, without reading the database."""

    def s(self, /, *args: P.args, **kwargs: P.kwargs) -> Call[H_co]:
        """Describes a call with these arguments, without sending it."""
        return self._call(args, kwargs)

    def delay(self, /, *args: P.args, **kwargs: P.kwargs) -> H_co:
        """Sends a call with these arguments. Returns when it is on disk."""
        return self._call(args, kwargs).delay()

    async def adelay(self, /, *args: P.args, **kwargs: P.kwargs) -> H_co:
        """Sends a call with these arguments. Returns when it is on disk."""
        return await self._call(args, kwargs).adelay()

    async def aapply_async(
        self,
        args: Iterable[Any] = (),
        kwargs: Mapping[str, Any] | None = None,
        **options: Unpack[CallOptions],
    ) -> H_co:
        """Is the same as `s(*args, **kwargs).set(**options).delay()`, without its type checks."""
        return await self._call(args, kwargs or {}).set(**options).adelay()

    apply_async = blocking(aapply_async)

    def _call(self, args: Iterable[Any], kwargs: Mapping[str, Any]) -> Call[H_co]:
        try:
            bound = self._signature.bind(*args, **kwargs)
        except TypeError as error:
            raise TypeError(f"{self.name}(): {error}") from None
        if self._takes_payload:
            bound.apply_defaults()
            payload = bound.args[0]
        else:
            payload = dict(zip(self._signature.parameters, bound.args, strict=False)) | bound.kwargs
        encode = to_workflow_json if self.is_workflow else to_json
        return Call(self, encode(payload, f"The arguments of {self.name}()"), {})

    def _arguments(self, payload: Any) -> inspect.BoundArguments:
        """Raises PermanentError, because another attempt would get the same payload."""
        try:
            if self._takes_payload:
                return self._signature.bind(payload)
            if not isinstance(payload, dict | None):
                raise TypeError(f"expected an object, got {json.dumps(payload)[:80]}")
            return self._signature.bind(**(payload or {}))
        except TypeError as error:
            raise PermanentError(f"The payload does not fit {self.name}(): {error}") from None

    def _settings_arguments(self) -> Command:
        pairs = ((_SETTING_KEYWORDS[name], value) for name, value in self._settings.items())
        return tuple(itertools.chain.from_iterable(pairs))


class Task(Definition[P, Handle[R]]):
    """A function that workers call. Calling the task itself runs the function here and now."""

    is_workflow = False

    def __init__(self, client: Client, function: Callable[..., Any], options: TaskOptions) -> None:
        check_options("a task", options, TaskOptions.__annotations__)
        super().__init__(client, function, options)
        timeout = options.get("timeout")
        self._timeout = None if timeout is None else to_ms("timeout", timeout) / 1000

    def __call__(self, /, *args: P.args, **kwargs: P.kwargs) -> R:
        return cast(R, self.function(*args, **kwargs))

    def handle(self, id: str) -> Handle[R]:
        return Handle(self._client, self.name, id)


class AsyncTask(Task[P, R]):
    """A task whose function is a coroutine function."""

    def __call__(  # type: ignore[override]
        self, /, *args: P.args, **kwargs: P.kwargs
    ) -> Coroutine[Any, Any, R]:
        return cast(Coroutine[Any, Any, R], self.function(*args, **kwargs))


class Workflow(Definition[P, RunHandle[R]]):
    """A function whose steps are stored, so that it survives crashes and can wait for weeks."""

    is_workflow = True

    def __init__(self, client: Client, function: Callable[..., Any], options: WorkflowOptions):
        check_options("a workflow", options, WorkflowOptions.__annotations__)
        super().__init__(client, function, options)
        if "version" in options:
            self._settings["version"] = options["version"]
        if "timeout" in options:
            self._settings["timeoutMs"] = to_ms("timeout", options["timeout"])
        if "retention" in options:
            self._settings["retentionMs"] = to_ms("retention", options["retention"])

    def handle(self, id: str) -> RunHandle[R]:
        return RunHandle(self._client, self.name, id)

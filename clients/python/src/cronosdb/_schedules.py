"""Recurring jobs and runs. The server publishes them, so they need no scheduler process."""

import json
from datetime import UTC, datetime
from typing import Any, Literal, TypedDict

from ._blocking import blocking
from ._calls import Call, check_call, check_options
from ._client import Client
from ._connection import Command
from ._values import Duration, to_json, to_ms, to_unix_ms, without_none


class ScheduleOptions(TypedDict, total=False):
    timezone: str
    """An IANA time zone. Default: UTC."""
    overlap: Literal["allow", "skip"]
    """What happens while the previous job is unfinished. Default: "allow"."""
    missed: Literal["fire-once", "fire-all", "skip"]
    """What happens to times at which the server was down. Default: "fire-once"."""
    jitter: Duration
    start: datetime
    end: datetime


def set_command(name: str, cron: str, call: Call[Any], options: ScheduleOptions) -> Command:
    check_options("a schedule", options, ScheduleOptions.__annotations__)
    check_call(call)
    call._refuse("a schedule", call._options, "id", "countdown", "eta", "replace")
    fields = call._fields() | without_none(
        cron=cron,
        payload=call._payload,
        timeZone=options.get("timezone"),
        overlap=options.get("overlap"),
        missed=options.get("missed"),
        jitterMs=to_ms("jitter", options["jitter"]) if "jitter" in options else None,
        startAt=to_unix_ms("start", options["start"]) if "start" in options else None,
        endAt=to_unix_ms("end", options["end"]) if "end" in options else None,
    )
    return "SCHEDULE.SET", call._definition.topic, name, to_json(fields)


class Schedule:
    """A schedule as it was when it was declared or listed."""

    def __init__(self, client: Client, reply: bytes) -> None:
        fields = json.loads(reply)
        next_ms = fields.get("nextAt")
        self.topic: str = fields["topic"]
        self.name: str = fields["name"]
        self.cron: str = fields["cron"]
        self.timezone: str = fields["timeZone"]
        self.is_paused: bool = fields["paused"]
        self.runs: int = fields["runs"]
        self.next_at = None if next_ms is None else datetime.fromtimestamp(next_ms / 1000, UTC)
        self._client = client

    def __repr__(self) -> str:
        return f"<Schedule {self.topic}/{self.name}: {self.cron}>"

    async def apause(self) -> None:
        await self._client.call("SCHEDULE.PAUSE", self.topic, self.name)

    async def aresume(self) -> None:
        await self._client.call("SCHEDULE.RESUME", self.topic, self.name)

    async def arun(self) -> str:
        """Adds one job or run now, and returns its id."""
        return str(await self._client.call_once("SCHEDULE.RUN", self.topic, self.name), "utf-8")

    async def adelete(self) -> None:
        """Deletes the schedule. The jobs that it has added remain."""
        await self._client.call("SCHEDULE.DELETE", self.topic, self.name)

    pause = blocking(apause)
    resume = blocking(aresume)
    run = blocking(arun)
    delete = blocking(adelete)

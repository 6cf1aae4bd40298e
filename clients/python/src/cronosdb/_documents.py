"""The documents of a bucket in a transaction, with the names and operators of MongoDB."""

import base64
import json
from collections.abc import Mapping
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from typing import Any, TypeAlias

from ._blocking import blocking_twin
from ._commit import Attempt, operation
from ._connection import Command
from ._errors import ServerError
from ._values import to_unix_ms

Document: TypeAlias = dict[str, Any]
Fields: TypeAlias = Mapping[str, Any]

_EPOCH = datetime.fromtimestamp(0, UTC)


class _BaseBucket:
    def __init__(self, attempt: Attempt, name: str) -> None:
        self.name = name
        self._attempt = attempt

    async def _call(self, *command: str | bytes | int) -> Any:
        if not self._attempt.has_json_replies:
            await self._attempt.call("SESSION.ATTRIBUTE", "SET", "reply_type", "json")
            await self._attempt.call("SESSION.ATTRIBUTE", "SET", "object_id_format", "hex")
            self._attempt.has_json_replies = True
        return await self._attempt.call(*command)

    async def _find(self, verb: str, *args: str | int) -> Any:
        """Returns None if the bucket does not exist yet, unless the command can insert."""
        command: Command = (verb, self.name, *args)
        try:
            return await self._call(*command)
        except ServerError as error:
            if error.code != "NOSUCHBUCKET":
                raise
        if "UPSERT" not in args:
            return None
        await self._call("BUCKET.CREATE", self.name, "IF-NOT-EXISTS")
        return await self._call(*command)

    async def _change(self, verb: str, *args: str | int) -> int:
        reply = await self._find(verb, *args)
        return 0 if reply is None else len(reply[1])


class AsyncBucket(_BaseBucket):
    """Besides JSON values, documents can contain datetime, Decimal and bytes."""

    @operation
    async def insert_one(self, document: Fields) -> Any:
        """Returns the `_id`. A generated one has 24 hexadecimal digits."""
        [id] = await self._call("BUCKET.INSERT", self.name, "DOCS", _encode(document))
        return document["_id"] if "_id" in document else id.decode()

    @operation
    async def find(
        self, filter: Fields | None = None, *, sort: Fields | None = None, limit: int = 0
    ) -> list[Document]:
        """`sort` is like `{"age": -1}`. A `limit` of 0 returns all documents."""
        order = ("SORT", _encode(sort)) if sort else ()
        first = await self._find("BUCKET.QUERY", _encode(filter or {}), *order, "TOTAL", limit)
        cursor, documents = first or (-1, [])
        while cursor != -1:
            cursor, more = await self._call("BUCKET.ADVANCE", "QUERY", cursor)
            documents += more
        return [_decode(document) for document in documents]

    @operation
    async def find_one(self, filter: Fields) -> Document | None:
        reply = await self._find("BUCKET.QUERY", _encode(filter), "TOTAL", 1)
        return _decode(reply[1][0]) if reply and reply[1] else None

    @operation
    async def count(self, filter: Fields | None = None) -> int:
        return await self._find("BUCKET.COUNT", _encode(filter or {})) or 0

    @operation
    async def update_one(self, filter: Fields, update: Fields, *, upsert: bool = False) -> int:
        """Returns the number of documents that were changed or inserted."""
        options = ("TOTAL", 1, "UPSERT") if upsert else ("TOTAL", 1)
        return await self._change(
            "BUCKET.UPDATE", _encode(filter), _encode_update(update), *options
        )

    @operation
    async def update_many(self, filter: Fields, update: Fields) -> int:
        """Returns the number of documents that were changed."""
        return await self._change("BUCKET.UPDATE", _encode(filter), _encode_update(update), "ALL")

    @operation
    async def delete_one(self, filter: Fields) -> int:
        """Returns the number of documents that were deleted."""
        return await self._change("BUCKET.DELETE", _encode(filter), "TOTAL", 1)

    @operation
    async def delete_many(self, filter: Fields) -> int:
        """Returns the number of documents that were deleted."""
        return await self._change("BUCKET.DELETE", _encode(filter), "ALL")


class Bucket(_BaseBucket):
    """Besides JSON values, documents can contain datetime, Decimal and bytes."""

    insert_one = blocking_twin(AsyncBucket.insert_one)
    find = blocking_twin(AsyncBucket.find)
    find_one = blocking_twin(AsyncBucket.find_one)
    count = blocking_twin(AsyncBucket.count)
    update_one = blocking_twin(AsyncBucket.update_one)
    update_many = blocking_twin(AsyncBucket.update_many)
    delete_one = blocking_twin(AsyncBucket.delete_one)
    delete_many = blocking_twin(AsyncBucket.delete_many)


def _encode(document: Fields) -> str:
    return json.dumps(document, default=_to_extended_json, allow_nan=False)


def _encode_update(update: Fields) -> str:
    """The server would take plain fields for a replacement, and drop all other fields."""
    if isinstance(update, Mapping) and not any(name.startswith("$") for name in update):
        raise ValueError(f"update must have operators, such as $set: got {update!r:.80}")
    return _encode(update)


def _decode(text: bytes) -> Document:
    document: Document = json.loads(text, object_hook=_from_extended_json)
    return document


def _to_extended_json(value: object) -> object:
    match value:
        case datetime():
            return {"$date": {"$numberLong": str(to_unix_ms("A date in a document", value))}}
        case Decimal():
            return {"$numberDecimal": str(value)}
        case bytes():
            return {"$binary": {"base64": base64.b64encode(value).decode(), "subType": "00"}}
        case Mapping():
            return dict(value)
    raise TypeError(f"A document cannot contain a {type(value).__name__}: {value!r:.80}")


def _from_extended_json(fields: Document) -> object:
    """Other types, such as {"$oid": …}, stay in their JSON form, which can be written back."""
    match fields if len(fields) == 1 else None:
        case {"$date": str(text)}:
            return datetime.fromisoformat(text)
        case {"$date": int(ms)} if -62_135_596_800_000 <= ms < 253_402_300_800_000:
            return _EPOCH + timedelta(milliseconds=ms)
        case {"$numberLong": str(digits)}:
            return int(digits)
        case {"$numberDecimal": str(digits)}:
            return Decimal(digits)
        case {"$binary": {"base64": str(text), "subType": "00"}}:
            return base64.b64decode(text)
    return fields

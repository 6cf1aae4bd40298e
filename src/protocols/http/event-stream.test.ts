import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { CronosError } from "../../base/errors.ts";
import type { StoredEvent } from "../../engine/events/events-api.ts";
import { jsonReplayFormat, ndjsonReplayFormat, createReplayStream } from "./event-stream.ts";

function event(offset: number, payload = "x"): StoredEvent {
  return {
    topic: "t",
    id: `e${offset}`,
    at: offset,
    payload: Buffer.from(payload),
    meta: {},
    createdAt: 1,
    partition: 0,
    offset,
  };
}

async function* events(count: number, failure?: Error): AsyncGenerator<StoredEvent> {
  for (let offset = 0; offset < count; offset++) yield event(offset);
  if (failure !== undefined) throw failure;
}

const corrupt = new CronosError("CORRUPTION", "Checksum of x at 5 is wrong");

test("createReplayStream() writes a line per event as NDJSON, whole JSON as JSON", async () => {
  for (const isPaced of [false, true]) {
    for (const count of [0, 1, 2, 3_000]) {
      const lines = await text(
        await createReplayStream(events(count), { ...ndjsonReplayFormat, isPaced }),
      );
      assert.equal(lines, lines === "" ? "" : `${lines.trimEnd()}\n`);
      const ids = lines
        .split("\n")
        .slice(0, -1)
        .map((line) => JSON.parse(line).id);
      assert.deepEqual(
        ids,
        Array.from({ length: count }, (_, offset) => `e${offset}`),
      );
      const whole = await text(
        await createReplayStream(events(count), { ...jsonReplayFormat, isPaced }),
      );
      const json = JSON.parse(whole);
      assert.equal(json.events.length, count);
    }
  }
});

test("createReplayStream() rejects when the engine refuses, before anything is sent", async () => {
  await assert.rejects(
    createReplayStream(events(0, corrupt), { ...jsonReplayFormat, isPaced: false }),
    corrupt,
  );
});

test("createReplayStream() reports a failure in mid-stream as the last NDJSON line", async () => {
  for (const isPaced of [false, true]) {
    const lines = await text(
      await createReplayStream(events(2, corrupt), { ...ndjsonReplayFormat, isPaced }),
    );
    const parsed = lines
      .trimEnd()
      .split("\n")
      .map((line) => JSON.parse(line));
    assert.equal(parsed.length, 3);
    assert.equal(parsed[2].error.code, "CORRUPTION");
  }
});

test("createReplayStream() aborts a JSON response if the engine fails in mid-stream", async () => {
  const stream = await createReplayStream(events(2, corrupt), {
    ...jsonReplayFormat,
    isPaced: false,
  });
  await assert.rejects(text(stream), corrupt);
});

test("createReplayStream() reads from the engine only as fast as the client reads", async () => {
  let read = 0;
  async function* endless(): AsyncGenerator<StoredEvent> {
    for (;;) yield event(read++, "x".repeat(1_000));
  }
  const stream = await createReplayStream(endless(), { ...ndjsonReplayFormat, isPaced: false });
  stream.read(0);
  for (let turns = 0; turns < 50; turns++) await turn();
  assert.ok(read < 300, `${read} events of 1 KB were read ahead`);
  stream.destroy();
});

test("createReplayStream() ends the engine's iterator when the client disconnects", async () => {
  let isEnded = false;
  const waiting = {
    taken: 0,
    next(): Promise<IteratorResult<StoredEvent>> {
      if (this.taken++ === 0) return Promise.resolve({ done: false, value: event(0) });
      return new Promise(() => {});
    },
    async return(): Promise<IteratorResult<StoredEvent>> {
      isEnded = true;
      return { done: true, value: undefined };
    },
    [Symbol.asyncIterator]() {
      return this;
    },
  };
  const stream = await createReplayStream(waiting, { ...ndjsonReplayFormat, isPaced: true });
  await turn();
  stream.destroy();
  await turn();
  assert.ok(isEnded);
});

import assert from "node:assert/strict";
import { Duplex } from "node:stream";
import { test } from "node:test";
import { until } from "../../../../test/support/until.ts";
import { LongLivedCallRegistry } from "./long-lived-call-registry.ts";
import { respondInOrder } from "./ordered-responses.ts";
import { StreamPacer, STREAMS_MS_PER_TURN } from "./stream-pacer.ts";

/** Serves a burst on each stream, and returns the streams of the requests of each turn. */
async function serveBursts(lengths: readonly number[], requestMs: number): Promise<number[][]> {
  let now = 0;
  const pacer = new StreamPacer({ monotonic: () => now });
  const turns: number[][] = [[]];
  const calls = lengths.map((length, stream) => {
    const answers: string[] = [];
    const write = (answer: Buffer, _: unknown, done: () => void): void => {
      answers.push(String(answer));
      done();
    };
    const call = new Duplex({ objectMode: true, read: () => {}, write });
    const requests = Array.from({ length }, (_, n) => `${n}`);
    for (const request of requests) call.push(Buffer.from(request));
    call.push(null);
    respondInOrder(call as never, {
      live: new LongLivedCallRegistry(),
      pacer,
      requestsMax: 4096,
      bytesMax: 1 << 20,
      serve: async (request) => {
        now += requestMs;
        turns.at(-1)?.push(stream);
        return request;
      },
      messages: (ready) => ready,
    });
    return { call, requests, answers };
  });
  const isDone = () => turns.push([]) && calls.every(({ call }) => call.writableFinished);
  await until(isDone, { everyTurn: true });
  for (const { requests, answers } of calls) assert.deepEqual(answers, requests);
  return turns.filter(({ length }) => length > 0);
}

test("StreamPacer makes streams with slow requests share the time of a turn", async () => {
  const turns = await serveBursts(Array(30).fill(200), 1 / 8);
  const most = Math.max(...turns.map(({ length }) => length));
  assert.ok(most <= 8 * STREAMS_MS_PER_TURN + 30, `${most} requests in a turn`);
});

test("StreamPacer lets a short burst overtake the long ones of other streams", async () => {
  const turns = await serveBursts([...Array(8).fill(1000), 50], 1 / 8);
  const last = turns.findLastIndex((streams) => streams.includes(8));
  assert.ok(last < 10, `The short burst ended in turn ${last} of ${turns.length}`);
});

test("StreamPacer gives each stream with fast requests its whole number", async () => {
  const turns = await serveBursts([1024, 1024, 1024], 0);
  assert.deepEqual(
    turns.map(({ length }) => length),
    [1536, 1536],
  );
});

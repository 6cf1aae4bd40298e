import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "../base/assert.ts";
import { SimulatedClock } from "../ports/simulated-clock.ts";
import { ResponseChunker, RESPONSE_CHUNK_BYTES } from "./response-chunker.ts";

const answer = Buffer.alloc(2 * RESPONSE_CHUNK_BYTES + 1, "abcdefg");

test("ResponseChunker returns each chunk once", () => {
  const answers = new ResponseChunker(new SimulatedClock());
  const first = answers.first(answer);
  const second = must(answers.next(must(first.next)));
  const third = must(answers.next(must(second.next)));
  assert.equal(third.next, undefined);
  assert.ok(Buffer.concat([first.data, second.data, third.data]).equals(answer));
  assert.equal(answers.next(must(first.next)), undefined);
});

test("ResponseChunker limits the number and the age of unfinished responses", async () => {
  const clock = new SimulatedClock();
  const answers = new ResponseChunker(clock);
  const names = Array.from({ length: 5 }, () => must(answers.first(answer).next));
  assert.deepEqual(
    names.slice(0, 2).map((name) => !answers.next(name)),
    [true, false],
  );
  await clock.advance(10_000);
  assert.equal(answers.next(must(names.at(-1))), undefined);
});

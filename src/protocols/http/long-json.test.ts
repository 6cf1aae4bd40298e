import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import { serializeLongJson } from "./long-json.ts";

const clock = new SimulatedClock();

test("a long list is serialized in parts, to the same text", async () => {
  const items = [{ a: [], b: '"list":[]' }, [], null, 7, "]"];
  for (const first of items) {
    const list = [first, ...Array.from({ length: 300 }, (_, n) => items[n % items.length])];
    const body = { before: { list: [] }, list, after: [1] };
    const serialize = (part: { list?: unknown[] }) => {
      assert.ok(Number(part.list?.length) < 10);
      return JSON.stringify(part);
    };
    assert.equal(await serializeLongJson(clock, body, serialize), JSON.stringify(body));
  }
});

test("other bodies are left to the framework", () => {
  for (const body of [{ list: [1, 2] }, "text", null, Buffer.alloc(500), Array(500).fill(0)])
    assert.equal(serializeLongJson(clock, body, JSON.stringify), undefined);
});

test("the work does not grow with the product of the list and the rest of the body", async () => {
  const list = Array.from({ length: 5000 }, (_, n) => ({ n }));
  const body = { list, rest: [{ list }] };
  let characters = 0;
  const text = await serializeLongJson(clock, body, (part) => {
    const json = JSON.stringify(part);
    characters += json.length;
    return json;
  });
  assert.equal(text, JSON.stringify(body));
  assert.ok(characters < 10 * text.length, `${characters} characters were serialized`);
});

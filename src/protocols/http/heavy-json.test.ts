import assert from "node:assert/strict";
import { test } from "node:test";
import { stringifyJsonPayload } from "./json-payload.ts";
import { stringifyPayloadsInWorker } from "./heavy-json.ts";
import { parseJsonBodyInSteps } from "./read-body.ts";

const fields = Array.from({ length: 60_000 }, (_, k) => `"field ${k}":[${k},1.50,"ü"]`).join();
const payload = `{ ${fields} }`;
const event = `{"id":"a","payload":${payload},"meta":{"a":"b"}}`;

const pause = () => new Promise<void>((resolve) => void setImmediate(resolve));
const read = (text: string): Promise<unknown> => parseJsonBodyInSteps(Buffer.from(text), pause);

test("a payload with many values is replaced by the JSON text that would be stored", async () => {
  const text = stringifyJsonPayload(JSON.parse(payload), "payload");
  const expected = { id: "a", payload: text, meta: { a: "b" } };
  assert.deepEqual(await read(event), expected);
  const small = { id: "b", payload: [1] };
  const batch = await read(`{"replace":true,"events":[${event},${JSON.stringify(small)}]}`);
  assert.deepEqual(batch, { replace: true, events: [expected, small] });
});

test("an invalid payload with many values is still rejected", async () => {
  const wrong = await read(`{"payload":[${payload},9007199254740993]}`);
  const given = (wrong as { readonly payload: unknown }).payload;
  assert.throws(() => stringifyJsonPayload(given, "payload"), /Invalid payload 9007199254740992/);
  await assert.rejects(read(`{"payload":[${payload},x]}`), /Body must be JSON: .* unexpected "x"/);
});

test("stringifyPayloadsInWorker() rejects a body that has too many values outside its payloads", async () => {
  const tooLarge = { code: "TOO_LARGE", message: /too many values: send payloads as text/ };
  await assert.rejects(stringifyPayloadsInWorker(`{"meta":${payload}}`), tooLarge);
  await assert.rejects(stringifyPayloadsInWorker(" ".repeat(9_000_000)), tooLarge);
  assert.equal(await stringifyPayloadsInWorker("{"), undefined);
});

import assert from "node:assert/strict";
import { test } from "node:test";
import type { ErrorCode } from "../../base/errors.ts";
import { JsonCostScanner } from "./json-scan.ts";

/** Scans a text in steps of the given size, and returns the text of each piece. */
function scan(text: string, step = 1_000_000): string[] {
  const bytes = Buffer.from(text);
  const running = new JsonCostScanner(bytes);
  while (!running.step(step));
  return running.pieces.map(({ start, end }) => bytes.toString("utf8", start, end));
}

const lists = (count: number): string => `${"[],".repeat(count)}[]`;
const fields = Array.from({ length: 100_000 }, (_, k) => `"field ${k}":1`).join();

test("JsonCostScanner refuses what is nested deeply or has very many values", () => {
  const cases: readonly (readonly [text: string, code: ErrorCode, message: RegExp])[] = [
    [`{"a":${"[".repeat(5000)}${"]".repeat(5000)}}`, "INVALID_ARGUMENT", /at most 512 levels/],
    [`${'{"a":'.repeat(600)}1${"}".repeat(600)}`, "INVALID_ARGUMENT", /at most 512 levels/],
    [`{"events":[${lists(4_000_000)}]}`, "TOO_LARGE", /several requests/],
  ];
  for (const [text, code, message] of cases) assert.throws(() => scan(text), { code, message });
});

test("JsonCostScanner detects JSON that would block the event loop", () => {
  const heavy = `{"payload":{${fields}}}`;
  const cases: readonly (readonly [text: string, isHeavy: boolean, pieces: boolean[]])[] = [
    [`{"id":"a","payload":[${lists(200_000)}]}`, true, []],
    [heavy, true, []],
    [`{"events":[${heavy}]}`, true, []],
    [`{"events":[{"id":"a"},${heavy},{"id":"b"}],"replace":true}`, false, [true, false]],
    [`{${`"events":[${lists(9000)}],`.repeat(20)}"b":1}`, true, []],
  ];
  for (const [text, isHeavy, pieces] of cases) {
    const running = new JsonCostScanner(Buffer.from(text));
    while (!running.step(1_000_000));
    assert.equal(running.isHeavy, isHeavy, text.slice(0, 50));
    assert.deepEqual(
      running.pieces.map((piece) => piece.isHeavy),
      pieces,
    );
  }
});

test("JsonCostScanner takes large payloads of ordinary JSON", () => {
  const row = JSON.stringify({ id: 1, name: "n", tags: ["a", "b"], value: 1.25, at: 1e12 });
  const rows = Array.from({ length: 20_000 }, () => row).join();
  const numbers = Array.from({ length: 300_000 }, (_, k) => k).join();
  for (const payload of [rows, numbers, JSON.stringify(rows)]) {
    assert.deepEqual(scan(`{"id":"a","payload":[${payload}]}`), []);
  }
});

test("JsonCostScanner cuts between the events of a batch, wherever a step ends", () => {
  const payload = '\\\\\\",[]{},';
  const event = (id: number): string => {
    return `{"id":"${id}","payload":"${payload}${"x".repeat(id % 50)}"}`;
  };
  const events = Array.from({ length: 20_000 }, (_, id) => event(id));
  const text = `{"replace":true,"events":[${events.join()}]}`;
  const pieces = scan(text);
  assert.ok(pieces.length > 2);
  assert.equal(pieces.join(), events.join());
  for (const step of [1, 7, 4096]) assert.deepEqual(scan(text, step), pieces);
  assert.deepEqual(scan(`{"events":[${event(1)}]}`), []);
});

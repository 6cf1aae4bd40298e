import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { finishSteps } from "../../base/steps.ts";
import { serializeLongJson } from "./long-json.ts";

test("serializeLongJson() returns the text of JSON.stringify(), wherever the steps end", () => {
  const unit = fc.constantFrom("a", '"', "\n", "é", "😀", "\ud83d", "\ude00");
  const others = fc.constantFrom(undefined, Number.NaN, new Date(0), Buffer.of(1), () => {});
  const values = [fc.string({ unit, size: "medium" }), fc.jsonValue({ maxDepth: 1 }), others];
  const bodies = fc.anything({ values, maxDepth: 3, withNullPrototype: true, withMap: true });
  fc.assert(
    fc.property(bodies, fc.integer({ min: 1, max: 6 }), (value, stepValues) => {
      const body = { value, list: [1, 2, value, 4, 5] };
      const steps = serializeLongJson(body, stepValues) ?? assert.fail();
      assert.equal(String(finishSteps(steps)), JSON.stringify(body));
    }),
    { numRuns: 300 },
  );
});

test("other bodies are left to the framework", () => {
  for (const body of [{ list: [1, 2] }, "text", null, Buffer.alloc(50_000), Array(500).fill(0)])
    assert.equal(serializeLongJson(body), undefined);
});

test("each part of a large body is serialized once, in short pieces", (t) => {
  const list = Array.from({ length: 20_000 }, (_, n) => ({ n }));
  const body = { list, rest: [{ list, text: "x".repeat(500_000) }] };
  const expected = JSON.stringify(body);
  const { mock } = t.mock.method(JSON, "stringify");
  assert.equal(String(finishSteps(serializeLongJson(body) ?? assert.fail())), expected);
  const lengths = mock.calls.map(({ result = "" }) => result.length);
  assert.ok(Math.max(...lengths) < 150_000);
  assert.ok(lengths.reduce((a, b) => a + b) < 1.1 * expected.length);
  assert.ok([...(serializeLongJson(body) ?? [])].length > 10);
});

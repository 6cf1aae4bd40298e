import assert from "node:assert/strict";
import { test } from "node:test";
import { memoryEngine } from "../../../test/support/memory-engine.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import { keyOperations } from "./key-operations.ts";

test("keyOperations find the library's methods by their names", async (t) => {
  const { engine } = await memoryEngine(new SimulatedClock());
  t.after(() => engine.close());
  const session = engine.openSession();
  keyOperations.call(session, "hash.set", ["k", { f: "1" }]);
  keyOperations.callMap(session, "i64.increment", ["k", 2n]);
  assert.equal(keyOperations.call(session, "type", ["k"]), "hash");
  assert.equal(keyOperations.callMap(session, "i64.get", ["k"]), 2n);
  assert.throws(() => keyOperations.callMap(session, "range", [{ limit: 0 }]), /Limit must be/);
});

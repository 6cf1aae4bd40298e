import assert from "node:assert/strict";
import { test } from "node:test";
import { startLeadingEngine } from "../../../test/support/leading-engine.ts";

test("Engine.start() succeeds with an overdue lease, but replies only after its renewal", async () => {
  const leadership = { isHeld: false };
  const engine = await startLeadingEngine({ memtableBytes: 64_000, leadership });
  await assert.rejects(engine.keys.get("k"), { code: "UNAVAILABLE" });
  await assert.rejects(engine.keys.set("k", "v"), { code: "UNAVAILABLE" });
  leadership.isHeld = true;
  await engine.keys.set("k", "v");
  assert.equal(String(await engine.keys.get("k")), "v");
  await engine.close();
});

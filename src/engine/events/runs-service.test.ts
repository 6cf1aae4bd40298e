import assert from "node:assert/strict";
import { test } from "node:test";
import { startLeadingEngine } from "../../../test/support/leading-engine.ts";
import { clusterCapabilities } from "../../base/capabilities.ts";

test("no run is stored while a node runs an earlier release", async (t) => {
  let older: string | undefined = "n2";
  const capabilities = clusterCapabilities(() => older);
  const engine = await startLeadingEngine({ memtableBytes: 64_000, capabilities });
  t.after(() => engine.close());
  const run = { topic: "workflow.w", id: "a" };
  const start = () => engine.events.startRun({ ...run, input: "1" });
  await assert.rejects(start(), { kind: "retry", message: /node n2 runs an earlier release/ });
  assert.equal(await engine.events.getRun(run), undefined);
  older = undefined;
  assert.equal(await start(), true);
});

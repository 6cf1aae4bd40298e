import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { createShardLeaderHandle } from "./shard-node.ts";

test("createShardLeaderHandle() stops serving before it closes the engine, even if serving starts late", async () => {
  const done: string[] = [];
  const engine = { close: async () => void done.push("engine") };
  const stop = async (): Promise<void> => void done.push("stop");
  const failed = (error: unknown): void => void done.push(String(error));
  const serving = createShardLeaderHandle(engine, Promise.resolve(stop), failed);
  createShardLeaderHandle(engine, Promise.reject("refused"), failed);
  await turn();
  await serving.close();
  assert.deepEqual(done.splice(0), ["refused", "stop", "engine"]);

  let serve = (_stop: typeof stop): void => {};
  await createShardLeaderHandle(
    engine,
    new Promise((resolve) => (serve = resolve)),
    failed,
  ).close();
  serve(stop);
  await turn();
  assert.deepEqual(done, ["engine", "stop"]);
});

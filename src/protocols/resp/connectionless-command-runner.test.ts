import assert from "node:assert/strict";
import { test } from "node:test";
import { createCommandRunner } from "../../../test/support/lone-commands.ts";
import { memoryEngine } from "../../../test/support/memory-engine.ts";
import { CronosError } from "../../base/errors.ts";

test("ConnectionlessCommandRunner distinguishes a full disk from a read-only shard", async (t) => {
  const { engine } = await memoryEngine();
  t.after(() => engine.close());
  const runner = createCommandRunner(engine);
  const caller = { account: undefined, namespace: "global", address: "127.0.0.1:1" };
  const command = [Buffer.from("INCR"), Buffer.from("a")] as const;
  const { shard } = engine.shardParts;
  for (const error of [
    new CronosError("DISK_FULL", "Disk is full"),
    new CronosError("READ_ONLY", "Shard is read-only"),
  ]) {
    shard.guard = () => {
      throw error;
    };
    await assert.rejects(runner.run(caller, command), { code: error.code });
    await assert.rejects(runner.runAtomically(caller, [command]), { code: error.code });
    shard.guard = undefined;
  }
});

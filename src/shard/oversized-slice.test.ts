import assert from "node:assert/strict";
import { test } from "node:test";
import { epoch } from "../base/ids.ts";
import { MemoryLog } from "../log/memory/memory-log.ts";
import { RealClock } from "../ports/real-clock.ts";
import { openMemoryTree } from "../store/memory/memory-tree.ts";
import { Shard } from "./shard.ts";

test("a bulk writer waits for the flush of a slice that exceeds the memory limit", async (t) => {
  const base = openMemoryTree();
  const settings = { epoch: epoch(1), groupCommit: true, memtableBytesMax: 16_384 };
  const shard = await Shard.open({
    log: new MemoryLog(),
    base,
    clock: new RealClock(),
    ...settings,
  });
  let resume!: () => void;
  const mayFlush = new Promise<void>((resolve) => (resume = resolve));
  const write = base.write.bind(base);
  t.mock.method(base, "write", (...args: Parameters<typeof write>) =>
    mayFlush.then(() => write(...args)),
  );
  await shard.execute((tx) => tx.put("large", Buffer.alloc(200_000)));
  const waiting = shard.backpressure("bulk");
  resume();
  assert.ok(waiting instanceof Promise);
  await waiting;
  shard.run((tx) => tx.put("next", Buffer.of(1)));
  await shard.close();
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { memoryEngine } from "../../../test/support/memory-engine.ts";
import { RealClock } from "../../ports/real-clock.ts";
import { commandTable } from "../../protocols/resp/commands.ts";
import { listenResp } from "../../protocols/resp/listen.ts";
import { importRedis } from "./import-redis.ts";
import type { RedisTransferFlags } from "./redis-connections.ts";
import { PipelinedRespClient } from "./pipelined-resp-client.ts";
import { TransferProgressTracker } from "./transfer-progress-tracker.ts";

test("importRedis() copies strings and hashes of a running server with their expiry", async () => {
  const clock = new RealClock();
  const { engine } = await memoryEngine(clock);
  const listener = await listenResp({
    host: "127.0.0.1",
    port: 0,
    clock,
    engine,
    table: commandTable,
    nodeName: "node-1",
    memoryBytes: () => 0,
    onFault: (fault) => assert.fail(String(fault)),
  });
  const resp = `127.0.0.1:${listener.port}`;
  const link = await PipelinedRespClient.open({ host: "127.0.0.1", port: listener.port });
  const fields = Array.from({ length: 2500 }, (_, at) => [`f${at}`, at]).flat();
  const value = Buffer.from([0, 255, 13, 10]);
  await link.run([
    ["SET", "a", value],
    ["SET", "b", 1, "PX", 1e9],
    ["HSET", "h", ...fields],
  ]);
  const run = async (given: RedisTransferFlags): Promise<string> => {
    const tally = new TransferProgressTracker("keys", { write: undefined, now: () => 0 });
    await importRedis(`redis://${resp}`, { resp, ...given }, tally);
    return tally.summary();
  };
  assert.equal(await run({ dryRun: true }), "3 keys written\n");
  await link.run([
    ["NAMESPACE", "CREATE", "copy"],
    ["NAMESPACE", "USE", "copy"],
  ]);
  await link.request(["SET", "h", "another type"]);
  for (const _ of [1, 2]) assert.equal(await run({ namespace: "copy" }), "3 keys written\n");
  assert.deepEqual(await link.request(["GET", "a"]), value);
  const left = Number(await link.request(["PTTL", "b"]));
  assert.ok(left > 9e8 && left <= 1e9, String(left));
  assert.equal(await link.request(["HLEN", "h"]), 2500);
  await assert.rejects(run({ db: "x" }), /Invalid --db x: expected a number/);
  link.close();
  await listener.close();
  await engine.close();
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { LocalRespClient } from "../../../test/support/local-resp-client.ts";
import { memoryEngine } from "../../../test/support/memory-engine.ts";
import { resolveEngineSettings } from "../../engine/common/settings.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";

const words = (length: number) => Array.from({ length }, (_, at) => `w${at}`);

test("dispatchRespCommand() limits the keys and fields of a command", async (t) => {
  const clock = new SimulatedClock();
  const { engine } = await memoryEngine(clock);
  t.after(() => engine.close());
  engine.changeSettings(resolveEngineSettings({ commandItemsMax: 5 }));
  const client = new LocalRespClient(engine, clock);
  const singles = ["MGET", "EXISTS", "TOUCH", "DEL", "UNLINK", "WATCH", "HMGET h", "HDEL h"];
  for (const head of ["MSET", "MSETNX", "HSET h", "HMSET h", ...singles]) {
    const size = singles.includes(head) ? 1 : 2;
    const send = (count: number) => client.call(...head.split(" "), ...words(size * count));
    assert.match(String(await send(6)), /^-.* has 6 .* at most 5;.*--command-max-items/, head);
    assert.doesNotMatch(String(await send(5)), /^-/, head);
  }
  await client.call("MULTI");
  await client.call("SET", "w0", "1");
  await client.call("MSET", ...words(12));
  assert.match(String(await client.call("EXEC")), /^-EXECABORT/);
  engine.changeSettings(resolveEngineSettings({}));
  assert.equal(engine.commandItemsMax, 0);
  assert.equal(await client.call("EXISTS", "w0", "w10"), "0");
  assert.equal(await client.call("MSET", ...words(12)), "OK");
});

/** A load whose restored state shows which of its transactions are there, and that each is whole. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { PipelinedRespClient } from "../../src/cli/transfer/pipelined-resp-client.ts";
import { scenarioPause } from "./scenario-pause.ts";

/** With several shards, these keys are on different ones. */
const counters = ["a", "b", "c", "d"];

/** Increments all counters in each transaction, and reconnects after failures. */
export function startCountingWriter(port: () => number) {
  const writer = { count: 0, isStopped: false, stop: () => ((writer.isStopped = true), done) };
  const done = (async () => {
    let link: PipelinedRespClient | undefined;
    while (!writer.isStopped) {
      try {
        link ??= await PipelinedRespClient.open({ host: "127.0.0.1", port: port() });
        const filler = ["SET", `filler${writer.count % 200}`, randomBytes(16_000)];
        await link.run([["MULTI"], ...counters.map((key) => ["INCR", key]), filler, ["EXEC"]]);
        writer.count = Number(String(await link.request(["GET", "a"])));
      } catch {
        link?.close();
        link = undefined;
      }
      await scenarioPause(5);
    }
    link?.close();
  })();
  return writer;
}

/** Returns the number of transactions that the server has. */
export async function countedTransactions(port: number): Promise<number> {
  const link = await PipelinedRespClient.open({ host: "127.0.0.1", port });
  const reply = await link.request(["MGET", ...counters]).finally(() => link.close());
  const counts = new Set((reply as unknown[]).map(String));
  assert.equal(counts.size, 1, `Part of a transaction is missing: ${[...counts]}`);
  return Number([...counts][0]);
}

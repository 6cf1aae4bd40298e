import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedShards } from "../../../test/support/simulated-shards.ts";
import { GatewayMetricsReporter } from "./gateway-metrics-reporter.ts";

test("the meta shard counts the requests of other processes, periodically and on demand", async (t) => {
  const all = await SimulatedShards.start(t, { count: 2 });
  const meta = new GatewayMetricsReporter(all.shards(0).links, all.time);
  const other = new GatewayMetricsReporter(all.shards(1).links, all.time);
  const seen: unknown[] = [];
  const note = (...what: unknown[]): void => void seen.push(what.at(-1));
  meta.sendTo({
    metrics: { grpcCall: note, httpRequest: note, addIncreases: () => {} },
    requests: { count: note },
    stalls: { add: note },
  });
  const calls = [1, 2].map((durationMs) => ({
    method: "Ack",
    code: "OK",
    details: "",
    durationMs,
  }));
  for (const call of calls) other.grpcCall(call);
  other.pointsFrom("ann");
  const stall = { operation: "eval", ms: 200, processorMs: 200, isSystemDelay: false, at: 1 };
  other.stalled(stall);
  await all.time.advance(200);
  assert.deepEqual(seen.splice(0), [...calls, "ann", stall]);
  const request = { method: "POST", path: "/write", status: 204, durationMs: 3 };
  other.httpRequest(request);
  other.connections = () => ({ http: 5 });
  assert.deepEqual(await all.until(meta.collect(), 1), [{ http: 5 }]);
  assert.deepEqual(seen, [request]);
});

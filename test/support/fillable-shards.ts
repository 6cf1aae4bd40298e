/** Simulated shards whose quota, cache or disk a test can make full. */
import type { TestContext } from "node:test";
import { CronosError } from "../../src/base/errors.ts";
import { DiskReserve } from "../../src/shard/disk-reserve.ts";
import { SimulatedShards } from "./simulated-shards.ts";

const namespace = { kind: "namespaces", name: "global" } as const;

export async function startFillableShards(t: TestContext, count: number) {
  const all = await SimulatedShards.start(t, { count, balancer: "off" });
  const client = all.connect(count - 1);
  /** In a command, @0 to @2 stand for key prefixes on the three shards. */
  const expand = (line: string) =>
    line.replaceAll(/@(\d)/g, (_, n) => `{${all.keyOn(Number(n) % count)}}`);
  const call = async (line: string) => String(await all.until(client.call(expand(line))));
  const multi = async (...lines: string[]) =>
    String((await all.until(client.pipeline("MULTI", ...lines.map(expand), "EXEC"))).at(-1));
  const { limits } = all.engine(0);
  const quota = async (storageBytes: number) => {
    await all.until(limits.set(namespace, { storageBytes }));
    await all.time.advance(300);
  };
  const fill = {
    quota: () => quota(1),
    cache: async () => {
      await call("CONFIG SET maxmemory 1 maxmemory-policy noeviction");
      await all.time.advance(1_500);
    },
    disk: async () => {
      const full = new CronosError("DISK_FULL", "Disk is full");
      t.mock.getter(DiskReserve.prototype, "cause", () => full);
      t.mock.getter(DiskReserve.prototype, "consumerRoomBytes", () => 1e6);
    },
  };
  return { all, call, multi, limits, quota, fill };
}

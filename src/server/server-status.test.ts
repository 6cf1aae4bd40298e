import assert from "node:assert/strict";
import { test } from "node:test";
import { RealClock } from "../ports/real-clock.ts";
import { buildServerStatus } from "./server-status.ts";
import type { ServerStatusInputs } from "./server-status.ts";

test("the status includes the connections of all processes, even if the disk is unreadable", async () => {
  const address = { host: "::1", port: 1 };
  const status = await buildServerStatus({
    config: { dataDir: "/no/such/folder", engine: { nodeId: "n" } },
    clock: new RealClock(),
    backups: {},
    damagedReads: 0,
    stalls: [],
    listeners: new Map([
      ["http", { address, connections: () => 1 }],
      ["udp", { address }],
    ]),
    others: [{ http: 2, grpc: 0 }, { http: 3 }],
  } as unknown as ServerStatusInputs);
  assert.deepEqual([status.connections, status.disk], [{ http: 6 }, undefined]);
  assert.deepEqual(status.addresses, { http: "[::1]:1", udp: "[::1]:1" });
});

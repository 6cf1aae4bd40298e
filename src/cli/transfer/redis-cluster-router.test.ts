import assert from "node:assert/strict";
import { createServer } from "node:net";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { RedisClusterRouter } from "./redis-cluster-router.ts";

test("RedisClusterRouter sends each key to its primary, and notices moving slots", async (t) => {
  const ports: number[] = [];
  let nodeLine = "myself";
  const range = (at: number): string => {
    return `*3\r\n:${at * 8192}\r\n:${at * 8192 + 8191}\r\n*2\r\n$0\r\n\r\n:${ports[at]}\r\n`;
  };
  for (const own of [0, 1]) {
    const replyTo = (command: string): string => {
      if (command.includes("INFO")) return "+cluster_enabled:1\r\n";
      if (command.includes("SLOTS")) return `*2\r\n${range(0)}${range(1)}`;
      return command.includes("NODES") ? `+${nodeLine}\r\n` : `:${own}\r\n`;
    };
    const server = createServer((socket) => {
      socket.on("error", () => {});
      socket.on("data", (part) => {
        socket.write(`${part}`.split("*").slice(1).map(replyTo).join(""));
      });
    });
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    t.after(() => server.close());
    ports.push((server.address() as AddressInfo).port);
  }
  const nodes = await RedisClusterRouter.open(`redis://127.0.0.1:${ports[0]}`);
  t.after(() => nodes.close());
  assert.deepEqual(await nodes.run(["foo", "bar", "{foo}x"].map((key) => ["GET", key])), [1, 0, 1]);
  nodeLine = "myself [5->-other]";
  await assert.rejects(nodes.checkStable(), /Slots of the Redis Cluster are moving/);
});

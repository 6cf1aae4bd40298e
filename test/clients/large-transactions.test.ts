/** Tests how Redis clients report a MULTI that exceeds the transaction size limit. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { FlowProducer } from "bullmq";
import { Redis } from "ioredis";
import { createClient } from "redis";
import { shardedServers } from "../support/sharded-server.ts";

const tooLarge = /Transaction must write at most/;

test("ioredis, node-redis and BullMQ reject a MULTI above 32 MB, and store nothing", async (t) => {
  const server = await shardedServers(t).start();
  const connection = { host: "127.0.0.1", port: server.respPort };
  const ioredis = new Redis(connection);
  const nodeRedis = await createClient({ socket: connection }).connect();
  const flows = new FlowProducer({ connection });
  try {
    await ioredis.rpush("list", "old");
    const items = Array.from({ length: 34 }, () => "x".repeat(1024 * 1024));
    await assert.rejects(
      ioredis
        .multi()
        .del("list")
        .rpush("list", ...items)
        .exec(),
      tooLarge,
    );
    await assert.rejects(nodeRedis.multi().del("list").rPush("list", items).exec(), tooLarge);
    assert.deepEqual(await nodeRedis.lRange("list", 0, -1), ["old"]);

    const child = { name: "child", queueName: "children", data: "x".repeat(100_000) };
    const children = Array.from({ length: 400 }, () => child);
    await assert.rejects(flows.add({ name: "parent", queueName: "parents", children }), tooLarge);
    assert.deepEqual(await ioredis.keys("*"), ["list"]);
  } finally {
    await Promise.all([ioredis.quit(), nodeRedis.quit(), flows.close()]);
  }
});

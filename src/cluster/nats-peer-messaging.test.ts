import assert from "node:assert/strict";
import { test } from "node:test";
import { longTimeoutOptions } from "../../test/support/cluster-deadlines.ts";
import { openNatsAccount } from "../../test/support/nats-account.ts";
import { requireServer } from "../../test/support/real-server.ts";
import { hasCode } from "../../test/support/test-shard.ts";
import { until } from "../../test/support/until.ts";
import { must } from "../base/assert.ts";
import { connectNatsCluster } from "../log/jetstream/connect-nats.ts";
import { NatsPeerMessaging, repeatHeartbeat } from "./nats-peer-messaging.ts";

test("NatsPeerMessaging broadcasts to all nodes and sends requests to one", async (t) => {
  const program = requireServer(t, "nats-server");
  if (program === undefined) return;
  const cluster = await openNatsAccount(program);
  t.after(() => cluster.stop());
  const nodes = await Promise.all(
    ["a", "b", "c"].map(async (node) => {
      const connection = await connectNatsCluster(cluster.addresses, longTimeoutOptions);
      t.after(() => connection.close());
      const peers = new NatsPeerMessaging(connection, { shard: "s", node, timeoutMs: 3_000 });
      const heard: string[] = [];
      const hear = new Promise<void>((resolve) => {
        peers.onBroadcast((news) => {
          heard.push(String(news));
          resolve();
        });
      });
      peers.onRequest(async (question) => {
        if (question.length === 0) throw new Error("No question");
        return Buffer.from(`${node} heard ${String(question)}`);
      });
      await connection.flush();
      return { connection, peers, heard, hear };
    }),
  );
  const [a, , c] = nodes;
  assert.ok(a !== undefined && c !== undefined);
  // A subscription takes a moment to reach the other servers.
  for (const node of ["b", "c"]) {
    await until(() =>
      a.peers.request(node, Buffer.from("?")).then(
        () => true,
        () => false,
      ),
    );
  }
  assert.equal(String(await a.peers.request("b", Buffer.from("hello"))), "b heard hello");
  await assert.rejects(a.peers.request("nobody", Buffer.from("hello")), hasCode("UNAVAILABLE"));
  a.peers.broadcast(Buffer.from("news"));
  await Promise.all(nodes.map(({ hear }) => hear));
  assert.deepEqual(c.heard, ["news"]);
  const blocked = new Promise((resolve) => c.peers.onBlocked(resolve));
  repeatHeartbeat(a.connection, must(a.peers.lastHeartbeat));
  assert.deepEqual([await blocked, c.heard], ["a", ["news", "news"]]);
  c.peers.close();
  await assert.rejects(a.peers.request("c", Buffer.from("hello")), hasCode("UNAVAILABLE"));
});

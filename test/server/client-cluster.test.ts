/** A client of a real cluster: three server processes on three nats-servers. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { connect } from "../../src/index.ts";
import { failoverFlags } from "../support/cluster-deadlines.ts";
import { openNatsAccount } from "../support/nats-account.ts";
import { requireServer } from "../support/real-server.ts";
import { ServerCluster } from "../support/server-cluster.ts";

/** The publisher is faster than the worker, and only this far ahead of it. */
const BACKLOG_MAX = 20;

test("a client of a cluster goes on when its leader is killed or paused", async (t) => {
  const program = requireServer(t, "nats-server");
  if (program === undefined) return;
  const nats = await openNatsAccount(program);
  const cluster = await ServerCluster.start(nats, { flags: failoverFlags });
  t.after(() => cluster.close());
  const first = await cluster.settled();
  const db = await connect(cluster.nodes.map(({ ready }) => ready.grpc));
  const over = new AbortController();
  const [published, handled, failed]: [string[], Set<string>, unknown[]] = [[], new Set(), []];
  const onFailure = (error: unknown): void => void failed.push(error);
  db.events.work({ topic: "t", concurrency: 2, onFailure }, async ({ id }) => {
    await db.transact(async (tx) => {
      if ((await tx.keys().set(`done:${id}`, "", { nx: true })).stored) {
        await tx.keys().increment("count");
      }
    });
    handled.add(id);
  });
  const publishing = (async (): Promise<void> => {
    while (!over.signal.aborted) {
      const id = `e${published.length}`;
      await db.events.publish({ topic: "t", id, payload: "p" });
      published.push(id);
      await cluster.until(() => published.length - handled.size < BACKLOG_MAX);
    }
  })();
  const goOn = async (): Promise<void> => {
    const enough = handled.size + 50;
    await Promise.race([cluster.until(() => handled.size >= enough), publishing]);
  };

  await goOn();
  await first.stop("SIGKILL");
  const second = await cluster.leader();
  await goOn();
  second.signal("SIGSTOP");
  await cluster.leader(second);
  await goOn();
  second.signal("SIGCONT");
  await goOn();
  over.abort();
  await publishing;
  await cluster.until(() => handled.size === published.length);
  assert.equal(String(await db.keys.get("count")), String(published.length));
  assert.deepEqual(failed, []);
  await db.close();
});

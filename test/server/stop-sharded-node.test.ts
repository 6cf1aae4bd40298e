/** Tests the graceful shutdown of a node with two shard processes. */
import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { must } from "../../src/base/assert.ts";
import { longLeaseFlags } from "../support/cluster-deadlines.ts";
import { NodeProcess } from "../support/node-process.ts";
import { startBroker } from "../support/one-broker.ts";
import { requireServer } from "../support/real-server.ts";
import { runCommand } from "../support/server-process.ts";
import { waitForStableShards, twoShardFlags } from "../support/settled-shards.ts";
import { until } from "../support/until.ts";

async function oneBroker(t: TestContext, program: string, deadlines: readonly string[]) {
  const broker = await startBroker(t, { program });
  const root = await mkdtemp(join(tmpdir(), "cronosdb-stop-"));
  const nodes: NodeProcess[] = [];
  t.after(async () => {
    await Promise.all(nodes.map((node) => node.stop("SIGKILL")));
    await rm(root, { recursive: true, force: true });
  });
  const start = async (name: string): Promise<NodeProcess> => {
    const place = { name, directory: join(root, name), servers: [broker.address] };
    const node = await NodeProcess.plan({ ...place, flags: [...twoShardFlags, ...deadlines] });
    nodes.push(node);
    await node.start();
    return node;
  };
  return { broker, start };
}

function processOf({ log }: NodeProcess, shard: number): number {
  return Number(must(new RegExp(`"shard":${shard},"process":(\\d+)`).exec(log))[1]);
}

test("the ports stay open until the last shard is handed over", async (t) => {
  const program = requireServer(t, "nats-server");
  if (program === undefined) return;
  const { start } = await oneBroker(t, program, longLeaseFlags);
  const n1 = await start("n1");
  await waitForStableShards(n1, 0);
  const pinned = await runCommand(["cluster", "move", "--shard=1", "--node=n1", n1.url("")]);
  assert.equal(pinned.code, 0, pinned.stderr);
  const n2 = await start("n2");
  const { shards } = await waitForStableShards(n1, 1);
  assert.deepEqual(
    shards.map(({ leader }) => leader),
    ["n1", "n1"],
  );

  // While its process is paused, shard 1 cannot be handed over.
  const slow = processOf(n1, 1);
  process.kill(slow, "SIGSTOP");
  const stopping = n1.stop();
  try {
    await until(() => n2.role === "leading", { explain: () => n1.log });
    // A connection assigned to the paused process would hang, so each attempt opens a new one.
    let leader: unknown;
    await until(
      () => {
        void n1.view().then((view) => (leader ??= view?.leader));
        return leader;
      },
      { explain: () => n1.log },
    );
    assert.equal(leader, "n2");
    (await n1.connect()).close();
  } finally {
    process.kill(slow, "SIGCONT");
  }
  const { code, stderr } = await stopping;
  assert.equal(code, 0, stderr);
  const after = await waitForStableShards(n2, 0);
  assert.deepEqual(
    after.shards.map(({ leader }) => leader),
    ["n2", "n2"],
  );
});

test("with default deadlines, a node stops within Docker's 10 s while NATS hangs", async (t) => {
  const program = requireServer(t, "nats-server");
  if (program === undefined) return;
  const { broker, start } = await oneBroker(t, program, []);
  const node = await start("n1");
  await waitForStableShards(node, 0);
  broker.signal("SIGSTOP");
  const startMs = performance.now();
  const { code, stderr } = await node.stop();
  const tookMs = Math.round(performance.now() - startMs);
  t.diagnostic(`stopped after ${tookMs} ms`);
  assert.equal(code, 0, stderr);
  assert.match(stderr, /the node shuts down without them/);
  assert.ok(tookMs < 10_000, `${tookMs} ms\n${stderr}`);
});

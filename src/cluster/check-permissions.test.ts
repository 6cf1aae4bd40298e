import assert from "node:assert/strict";
import { test } from "node:test";
import { longTimeoutOptions } from "../../test/support/cluster-deadlines.ts";
import { openNatsAccount } from "../../test/support/nats-account.ts";
import { natsVersion } from "../../test/support/nats-cluster.ts";
import { documentedPermissions, natsUsersConfig } from "../../test/support/nats-permissions.ts";
import { startBroker } from "../../test/support/one-broker.ts";
import { requireServer } from "../../test/support/real-server.ts";
import { until } from "../../test/support/until.ts";
import { accountInfoSubject } from "./check-permissions.ts";
import { connectNode } from "./connect-node.ts";

const all = documentedPermissions();

/** Returns the documented permissions with one entry disabled. */
function lacking(entry: RegExpExecArray): string {
  return `${all.slice(0, entry.index)}"other"${all.slice(entry.index + entry[0].length)}`;
}

test("connectNode() names a documented permission that is missing", async (t) => {
  const program = requireServer(t, "nats-server");
  if (program === undefined) return;
  const entries = [...all.matchAll(/"([^"]+)"/g)];
  const users = Object.fromEntries(entries.map((entry, at) => [`u${at}`, lacking(entry)]));
  const { address } = await startBroker(t, {
    program,
    settings: natsUsersConfig({ ...users, all }),
  });
  const problemsOf = async (user: string, isReader = false): Promise<string> => {
    const servers = [`${user}:secret@${address}`];
    const place = { ...longTimeoutOptions, servers, shard: user, node: "n", isReader };
    let said = "";
    try {
      await (await connectNode(place, (message) => (said += `warning ${message}`))).close();
      return said;
    } catch (error) {
      return `error ${String(error)}`;
    }
  };
  assert.equal(await problemsOf("all"), "");
  const isOld = (await natsVersion(program)).startsWith("2.9.");
  for (const [at, { 1: subject = "", index }] of entries.entries()) {
    // These permissions cannot be tested safely. A violation is logged when they are first used.
    if (subject.includes("PURGE") || (isOld && subject.startsWith("cronosdb.log"))) continue;
    const isPublish = index < all.indexOf("subscribe");
    const isOptional = isPublish && /DIRECT|CONSUMER|INBOX/.test(subject);
    const said = await problemsOf(`u${at}`);
    if (subject === accountInfoSubject) {
      // Permission lists for earlier releases lack this entry, and the limit is then found in
      // another way.
      assert.equal(said, "");
      continue;
    }
    assert.ok(said.includes(subject.replace(/[.*>]+$/, "")), `${subject}: ${said}`);
    assert.match(said, isOptional ? /^warning/ : /^error/, subject);
    assert.match(said, isPublish ? /publish to/i : /subscribe to/);
    if (subject.includes("nodes")) assert.equal(await problemsOf(`u${at}`, true), "");
  }
});

test("checkNatsPermissions() leaves the streams as they are", async (t) => {
  const program = requireServer(t, "nats-server");
  if (program === undefined) return;
  const nats = await openNatsAccount(program);
  t.after(() => nats.stop());
  const place = { ...longTimeoutOptions, servers: nats.addresses, shard: "0", node: "n" };
  const first = await connectNode(place);
  t.after(() => first.close());
  const streams = [first.log, first.leases];
  for (const stream of streams) await stream.publish(1, 0, Buffer.from("one"));
  await (await connectNode(place)).close();
  for (const stream of streams) {
    assert.deepEqual(await stream.publish(2, 0, Buffer.from("two")), { kind: "stored" });
    assert.equal(String((await stream.get(1, "leader"))?.data), "one");
  }
});

test("a node logs a revoked permission or user, and resumes when it is restored", async (t) => {
  const program = requireServer(t, "nats-server");
  if (program === undefined) return;
  const broker = await startBroker(t, { program, settings: natsUsersConfig({ all }) });
  const servers = [`all:secret@${broker.address}`];
  const connection = await connectNode({ ...longTimeoutOptions, servers, shard: "0", node: "n" });
  t.after(() => connection.close());
  const log: string[] = [];
  connection.watch((message) => void log.push(message));
  await broker.reload(natsUsersConfig({ all: all.replace("cronosdb.nodes.>", "other") }));
  for (let count = 0; count < 3; count++) connection.peers.broadcast(Buffer.from("news"));
  await connection.log.state();
  await until(() => log.length > 0);
  assert.equal(log.length, 1);
  assert.match(log[0] ?? "", /Permissions Violation for Publish to "cronosdb\.nodes\.0": docs/);

  await broker.reload(natsUsersConfig({ other: all }));
  await until(() => broker.log().split("authentication error").length > 4);
  await broker.reload(natsUsersConfig({ all }));
  await until(() => log.at(-1)?.startsWith("Connected"), { explain: () => log.join("\n") });
  assert.equal(log.filter((line) => line.includes("Authorization Violation")).length, 1);
});

/** Runs the compose procedures of docs/operations/deploy.md: start, upgrade, backup and restore. */
import assert from "node:assert/strict";
import { existsSync, readdirSync } from "node:fs";
import type { ClusterStatus } from "../../src/cli/cluster/remote-cluster.ts";
import { openRedis } from "../../src/cli/transfer/redis-connections.ts";
import type { RespReply } from "../../src/cli/resp-reply-parser.ts";
import type { RespCommand } from "../../src/cli/transfer/pipelined-resp-client.ts";
import { scenarioPause } from "../support/scenario-pause.ts";
import { until } from "../support/until.ts";
import { LocalCompose, password } from "./local-compose.ts";
import type { ComposeParts } from "./local-compose.ts";

const nodes = ["n1", "n2", "n3"];
const brokers = ["nats1", "nats2", "nats3"];
const ownUrl = `http://default:${password}@127.0.0.1:8080`;

async function ask(compose: LocalCompose, port: number, command: RespCommand): Promise<RespReply> {
  const link = await openRedis(`redis://:${password}@${await compose.published(port)}`);
  return link.request(command).finally(() => link.close());
}

export async function rehearseSingleNode(parts: ComposeParts): Promise<void> {
  const compose = new LocalCompose("compose.yaml", parts);
  await compose.up();
  const topics = await fetch(`http://${await compose.published(8080)}/api/v1/topics`);
  assert.equal(topics.status, 401);
  const page = await fetch(`http://${await compose.published(8080)}/console/`);
  assert.match(await page.text(), /<script type="module"/);
  assert.ok(existsSync(parts.stage.path("/opt/cronosdb/LICENSE")));
  await ask(compose, 5484, ["SET", "kept", "yes"]);
  await until(() => readdirSync(compose.volume("backups")).length > 1);

  await compose.stop("cronosdb");
  assert.equal(await compose.isHealthy("cronosdb"), false);
  await compose.run("cronosdb", "backup", "/data", "/backups/last.backup");
  compose.removeVolume("data");
  await compose.run("cronosdb", "restore", "/backups/last.backup", "/data");
  await compose.up();
  assert.equal(String(await ask(compose, 5484, ["GET", "kept"])), "yes");
  await compose.stop("cronosdb");
}

/** Runs the cluster procedures while a client keeps writing. Reports each step to `tell`. */
export async function rehearseCluster(
  parts: ComposeParts,
  tell: (step: string) => void,
): Promise<void> {
  const compose = new LocalCompose("compose.cluster.yaml", parts);
  tell("start");
  await compose.up();
  await settled(compose);
  const stopWriting = keepWriting(compose);
  for (const name of [...nodes, ...brokers]) {
    tell(`upgrade of ${name}`);
    await compose.stop(name);
    await compose.up(name);
    await settled(compose);
  }
  for (const name of ["n2", "nats2"]) {
    tell(`a new disk for ${name}`);
    await compose.stop(name);
    compose.removeVolume(name);
    await compose.up(name);
    await settled(compose);
  }
  const keys = await stopWriting();
  assert.equal(await ask(compose, 5482, ["EXISTS", ...keys]), keys.length);

  tell(`a backup with ${keys.length} acknowledged writes; all disks are lost`);
  await compose.run("n2", "backup", ownUrl, "/backups/last.backup");
  await compose.stop(...nodes, ...brokers);
  for (const name of [...nodes, ...brokers]) compose.removeVolume(name);
  await compose.run("n2", "restore", "/backups/last.backup", "/data");
  await compose.up("n2");
  await compose.up();
  await settled(compose);
  assert.equal(await ask(compose, 5483, ["EXISTS", ...keys]), keys.length);
  await compose.stop(...nodes, ...brokers);
}

/** Waits until `cluster status` shows the healthy state described in docs/operations/deploy.md. */
async function settled(compose: LocalCompose): Promise<void> {
  await until(async () => {
    const told = await compose.run("n1", "cluster", "status", ownUrl, "--json").catch(() => "{}");
    const { nodes: all = [], brokers: nats } = JSON.parse(told) as Partial<ClusterStatus>;
    const roles = all.map(({ role, lagMs }) => (lagMs < 1_000 ? role : "late"));
    // An old nats-server always causes the sync_interval warning, so ignore it.
    const isWell = nats?.findings.every((text) => text.includes("sync_interval")) === true;
    return isWell && roles.toSorted().join() === "following,following,leading";
  });
}

/**
 * Starts writing keys. The returned function stops the writer and returns the acknowledged keys.
 */
function keepWriting(compose: LocalCompose): () => Promise<readonly string[]> {
  const keys: string[] = [];
  const state = { isStopped: false };
  const done = (async () => {
    for (let count = 0; !state.isStopped; count++) {
      const key = `k${count}`;
      const written = ask(compose, 5481 + (count % 3), ["SET", key, "x".repeat(1_000)]);
      await written.then(
        () => keys.push(key),
        () => {},
      );
      await scenarioPause(50, { keepsAlive: false });
    }
  })();
  return async () => {
    state.isStopped = true;
    await done;
    return keys;
  };
}

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { natsVersion } from "../../src/cli/cluster/local-nats-cluster.ts";
import { reservePortRange } from "../../src/cli/cluster/reserve-port.ts";
import type { ClusterView } from "../../src/cluster/cluster-view.ts";
import { longLeaseEnvironment } from "../support/cluster-deadlines.ts";
import { requireServer } from "../support/real-server.ts";
import { runCommand } from "../support/server-process.ts";
import { simulatedPlatform } from "../support/simulated-platform.ts";
import { untilEqual } from "../support/until.ts";

const program = fileURLToPath(new URL("../../src/cli/main.js", import.meta.url));

/** Returns the roles of the nodes, or undefined if a takeover closed the connection. */
async function rolesAt(url: string): Promise<string[] | undefined> {
  const answer = await fetch(`${url}/api/v1/cluster`).catch(() => undefined);
  const view = (await answer?.json()) as ClusterView | undefined;
  return view?.leader === undefined ? undefined : view.nodes.map(({ role }) => role).sort();
}

test("cronosdb cluster try runs three nodes, until it is interrupted", async (t) => {
  const broker = requireServer(t, "nats-server");
  if (broker === undefined) return;
  const first = await reservePortRange(9);
  const ports = ["grpc", "http", "resp"].map((name, at) => `--${name}-port=${first + at * 3}`);
  const args = [program, "cluster", "try", "--cluster-name=demo", ...ports];
  // Simulate macOS, because this command is mostly run on laptops and must not depend on Linux.
  const platform = process.platform === "linux" ? simulatedPlatform("darwin") : {};
  const child = spawn(process.execPath, args, {
    stdio: ["ignore", "pipe", "inherit"],
    env: { ...process.env, ...longLeaseEnvironment, ...platform },
  });
  const exit = once(child, "exit");
  // Use SIGTERM: the servers have their own process groups, so the command must stop them.
  t.after(() => child.kill("SIGTERM") && exit);
  const lines: string[] = [];
  for await (const line of createInterface(child.stdout)) {
    lines.push(line);
    if (line.startsWith("Ctrl-C")) break;
  }
  assert.match(lines.at(-1) ?? "", /^Ctrl-C/, lines.join("\n"));
  const url = /http:\S+/.exec(lines.find((line) => line.startsWith("n2  http")) ?? "")?.[0] ?? "";
  await untilEqual(() => rolesAt(url), ["following", "following", "leading"]);
  const status = await runCommand(["cluster", "status", url]);
  assert.equal(status.code, 0, status.stderr);
  assert.match(status.stdout, /^NODE .*\nn1 .*\nn2 .*\nn3 .*\n\nn\d leads; .*\nNATS 127/);
  assert.match(status.stdout, /^cronosdb-demo-log-0 +\d of 3 +n1 \d+.*, n2 \d+.*, n3 \d+/m);
  assert.doesNotMatch(status.stdout, /not verified/);
  const isUnsafe = (await natsVersion(broker)).startsWith("2.9.");
  for (const output of [lines.join("\n"), status.stdout]) {
    assert.equal(/^UNSAFE: nats-server/m.test(output), isUnsafe, output);
  }
  const transfer = await runCommand(["cluster", "transfer", url, "--to", "n2"]);
  assert.equal(transfer.stdout, "n2 leads\n", transfer.stderr);
  const none = await runCommand(["cluster", "transfer", url, "--to", "n9"]);
  assert.match(none.stderr, /^cronosdb: .*No node "n9" can take over now: expected n\d or n\d\n$/);
  child.kill("SIGINT");
  assert.deepEqual(await exit, [0, null]);
});

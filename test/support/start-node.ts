/** Runs a cluster node with a connected client for the duration of a test. */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { longLeaseFlags } from "./cluster-deadlines.ts";
import { RespConnection } from "./resp-connection.ts";
import { ServerProcess } from "./server-process.ts";
import type { ProgramOptions } from "./server-process.ts";

export interface StartedNode {
  readonly server: ServerProcess;
  readonly client: RespConnection;
}

/** Starts a node in a temporary directory and waits until it has the given role. */
export async function startNode(
  t: TestContext,
  flags: readonly string[],
  role: "leading" | "following" = "leading",
  options: ProgramOptions = {},
): Promise<StartedNode> {
  const directory = await mkdtemp(join(tmpdir(), "cronosdb-node-"));
  const starting = ServerProcess.start(directory, [...longLeaseFlags, ...flags], options);
  t.after(async () => {
    await starting.then(
      (server) => server.stop("SIGKILL"),
      () => undefined,
    );
    await rm(directory, { recursive: true, force: true, maxRetries: 5 });
  });
  const server = await starting;
  // The node is ready while still a follower, but becoming the leader closes its connections.
  if (role === "leading") await server.logged("Node is leading", "ever");
  const client = await RespConnection.open(server.respPort);
  t.after(() => client.close());
  return { server, client };
}

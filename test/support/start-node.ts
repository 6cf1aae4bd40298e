/** A node of a cluster with a client, for as long as a test runs. */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { steadyFlags } from "./cluster-deadlines.ts";
import { RespConnection } from "./resp-connection.ts";
import { ServerProcess } from "./server-process.ts";
import type { ProgramOptions } from "./server-process.ts";

export interface StartedNode {
  readonly server: ServerProcess;
  readonly client: RespConnection;
}

/** Resolves when it has the role. Its directory is new, and is removed with it. */
export async function startNode(
  t: TestContext,
  flags: readonly string[],
  role: "leading" | "following" = "leading",
  options: ProgramOptions = {},
): Promise<StartedNode> {
  const directory = await mkdtemp(join(tmpdir(), "cronosdb-node-"));
  const starting = ServerProcess.start(directory, [...steadyFlags, ...flags], options);
  t.after(async () => {
    await starting.then(
      (server) => server.stop("SIGKILL"),
      () => undefined,
    );
    await rm(directory, { recursive: true, force: true, maxRetries: 5 });
  });
  const server = await starting;
  // It is ready as a follower already, and its takeover closes the connections.
  if (role === "leading") await server.logged("Node is leading", "ever");
  const client = await RespConnection.open(server.respPort);
  t.after(() => client.close());
  return { server, client };
}

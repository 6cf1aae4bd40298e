/** Starts multi-process servers on one data directory, and kills them when the test ends. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { PipelinedRespClient } from "../../src/cli/transfer/pipelined-resp-client.ts";
import { ServerProcess } from "./server-process.ts";
import type { ProgramOptions } from "./server-process.ts";

export function shardedServers(t: TestContext, options: ProgramOptions = {}) {
  const folder = mkdtempSync(join(tmpdir(), "cronosdb-shards-"));
  const dataDir = join(folder, "data");
  const servers: ServerProcess[] = [];
  const links: PipelinedRespClient[] = [];
  t.after(async () => {
    for (const link of links) link.close();
    await Promise.all(servers.map((server) => server.stop("SIGKILL")));
    rmSync(folder, { recursive: true });
  });
  return {
    folder,
    dataDir,
    async start(flags: readonly string[] = [], directory = dataDir): Promise<ServerProcess> {
      const server = await ServerProcess.start(directory, flags, options);
      servers.push(server);
      return server;
    },
    /** Connects and returns a function that sends a command and returns its reply as text. */
    async connect(server: ServerProcess): Promise<(...words: string[]) => Promise<string>> {
      const link = await PipelinedRespClient.open({ host: "127.0.0.1", port: server.respPort });
      links.push(link);
      return async (...words) => {
        const reply = await link.request(words);
        return Array.isArray(reply) ? reply.join(",") : String(reply);
      };
    },
  };
}

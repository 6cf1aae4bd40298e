/**
 * Runs servers of an earlier version to write the same contents in each of these forms:
 *
 *   closed           a stopped server, with rows in its base tree and sealed points
 *   closed.backup    a backup that was made while that server ran
 *   killed           a server that was killed before it flushed, so all data is in the log
 *   shards           like "closed", with three shards
 */
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { PipelinedRespClient } from "../../src/cli/transfer/pipelined-resp-client.ts";
import type { connect } from "../../src/index.ts";
import { ServerProcess } from "../support/server-process.ts";
import { writeCommands, writeFormat2 } from "./format-2-contents.ts";

export interface EarlierVersion {
  /** The path of that version's `cronosdb` program. */
  readonly program: string;
  readonly connect: typeof connect;
}

/** Flags that force flushes. By default this little data would stay in the log, even on a stop. */
const flushing = ["--memtable-size", "32KB", "--series-head-size", "16KB"];

const directories = [
  { name: "closed", flags: flushing, signal: "SIGTERM" },
  { name: "killed", flags: [], signal: "SIGKILL" },
  { name: "shards", flags: [...flushing, "--processes", "3"], signal: "SIGTERM" },
] as const;

export async function writeServerDirectories(
  parent: string,
  { program, connect }: EarlierVersion,
): Promise<void> {
  const run = (...args: string[]) => execFileSync(process.execPath, [program, ...args]);
  for (const { name, flags, signal } of directories) {
    const path = join(parent, name);
    const server = await ServerProcess.start(path, flags, { program });
    try {
      const link = await PipelinedRespClient.open({ host: "127.0.0.1", port: server.respPort });
      await writeCommands(link);
      link.close();
      const db = await connect(String(server.ready.grpc));
      await writeFormat2(db);
      await db.close();
      const address = server.url("");
      if (name === "shards") run("cluster", "move", "--shard", "1", "--topic", "mail", address);
      if (name === "closed") run("backup", address, `${path}.backup`);
    } finally {
      await server.stop(signal);
    }
  }
}

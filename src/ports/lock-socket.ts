/**
 * Detects whether the holder of a directory's lock is alive: it listens on a socket in the
 * directory (local-socket.ts).
 *
 * The kernel accepts connections even if the holder is busy, and refuses them as soon as the
 * process, or the worker thread, has ended. This also works from another container, where the
 * holder's process id is unknown or belongs to another process. A copy of the directory has at most
 * the name of the socket, on which no process listens.
 */
import * as fs from "node:fs/promises";
import { connect, createServer } from "node:net";
import { join } from "node:path";
import { systemCode } from "../base/any-realm.ts";
import { removeSocket, withSocketAddress } from "./local-socket.ts";
import { withTrueTicks } from "./machine-time.ts";
import { isOutOfDescriptors } from "./open-files.ts";
import { privateFile } from "./real-disk-modes.ts";

/** Errors that show that no process listens. After any other error this is unknown. */
const deadCodes: ReadonlySet<string | undefined> = new Set(["ECONNREFUSED", "ENOENT", "ENOTSOCK"]);

/**
 * Listens on a new socket until the returned function is called, or the thread ends. Rejects where
 * that is not possible: some file systems have no sockets, or none that can be reached.
 */
export function listenIn(directory: string, name: string): Promise<() => Promise<void>> {
  return withTrueTicks(async () => {
    const close = await listen(directory, name);
    return () => withTrueTicks(close);
  });
}

async function listen(directory: string, name: string): Promise<() => Promise<void>> {
  // Connecting successfully is all that the other side needs.
  const server = createServer((connection) => connection.destroy());
  const close = async (): Promise<void> => {
    await new Promise<void>((resolve) => server.close(() => resolve()));
    await removeSocket(join(directory, name));
  };
  await withSocketAddress(directory, name, async (path) => {
    await new Promise<void>((resolve, reject) => {
      // Stays for later errors: even a connection that cannot be accepted shows that the holder is
      // alive.
      server.on("error", reject);
      // Exclusive: in a worker of node:cluster, its primary process would listen, and live on.
      server.listen({ path, exclusive: true }, resolve);
    });
    // A process without permission to connect assumes that the holder is alive. Some file systems
    // have no modes.
    await fs.chmod(join(directory, name), privateFile).catch(() => {});
  });
  server.unref();
  const isReachable = await isListening(directory, name).catch(async (error: unknown) => {
    await close();
    throw error;
  });
  if (isReachable) return close;
  await close();
  throw new Error("sockets in it cannot be reached");
}

/** Whether a process listens on the socket; also true when that is unknown. Rejects with EMFILE. */
export async function isListening(directory: string, name: string): Promise<boolean> {
  return withTrueTicks(() => withSocketAddress(directory, name, canConnect));
}

function canConnect(path: string): Promise<boolean> {
  return new Promise((resolve, reject) => {
    const connection = connect(path, () => {
      connection.destroy();
      resolve(true);
    });
    connection.on("error", (error) => {
      if (isOutOfDescriptors(error)) reject(error);
      else resolve(!deadCodes.has(systemCode(error)));
    });
  });
}

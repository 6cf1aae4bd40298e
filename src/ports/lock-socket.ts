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
import type { Socket } from "node:net";
import { join } from "node:path";
import { systemErrorCode } from "../base/any-realm.ts";
import { removeSocket, withSocketAddress } from "./local-socket.ts";
import { withRealNextTick } from "./machine-time.ts";
import { isOutOfDescriptors } from "./open-files.ts";
import { privateFileMode } from "./real-disk-modes.ts";

/** The error codes which prove that no process is listening. Other errors are inconclusive. */
const deadCodes: ReadonlySet<string | undefined> = new Set(["ECONNREFUSED", "ENOENT", "ENOTSOCK"]);

/**
 * Listens on a new socket until the returned function is called, or the thread ends. Rejects where
 * that is not possible: some file systems have no sockets, or none that can be reached. By default,
 * connections are closed at once, because connecting already proves that the holder is alive.
 */
export function listenOnLockSocket(
  directory: string,
  name: string,
  accept = (connection: Socket): void => void connection.destroy(),
): Promise<() => Promise<void>> {
  return withRealNextTick(async () => {
    const close = await listen(directory, name, accept);
    return () => withRealNextTick(close);
  });
}

async function listen(
  directory: string,
  name: string,
  accept: (connection: Socket) => void,
): Promise<() => Promise<void>> {
  const server = createServer(accept);
  const close = async (): Promise<void> => {
    await new Promise<void>((resolve) => server.close(() => resolve()));
    await removeSocket(join(directory, name));
  };
  await withSocketAddress(directory, name, async (path) => {
    await new Promise<void>((resolve, reject) => {
      // This listener also swallows later accept errors, which are harmless: the peer has already
      // connected.
      server.on("error", reject);
      // Without `exclusive`, node:cluster would listen in the primary process, which outlives this
      // worker.
      server.listen({ path, exclusive: true }, resolve);
    });
    // Restrict the socket to its owner. This is safe, because a process that may not connect
    // assumes that the holder is alive. Ignore errors, because some file systems have no modes.
    await fs.chmod(join(directory, name), privateFileMode).catch(() => {});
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

/** Returns false only if it is certain that no process listens on the socket. Rejects on EMFILE. */
export async function isListening(directory: string, name: string): Promise<boolean> {
  return withRealNextTick(() => withSocketAddress(directory, name, canConnect));
}

function canConnect(path: string): Promise<boolean> {
  return new Promise((resolve, reject) => {
    const connection = connect(path, () => {
      connection.destroy();
      resolve(true);
    });
    connection.on("error", (error) => {
      if (isOutOfDescriptors(error)) reject(error);
      else resolve(!deadCodes.has(systemErrorCode(error)));
    });
  });
}

/** Stops Node from reading ahead on a paused socket, for which it has no public API. */
import { Socket } from "node:net";
import type { ClientSocket } from "../../protocols/open-port.ts";

interface Handle {
  reading: boolean;
  readStop?(): void;
}

export function canPassSocket(socket: ClientSocket): boolean {
  const handle = Reflect.get(socket, "_handle") as Handle | null | undefined;
  const isPlain = Object.getPrototypeOf(socket) === Socket.prototype;
  return isPlain && handle?.readStop !== undefined && process.platform !== "win32";
}

/**
 * Leaves all further bytes in the kernel, so that another process can take over the socket. Returns
 * false if that is impossible, as with TLS, whose session keys are in this process.
 */
export function pauseSocketForHandover(socket: ClientSocket): socket is Socket {
  if (!canPassSocket(socket)) return false;
  const handle = Reflect.get(socket, "_handle") as Required<Handle>;
  handle.readStop();
  // Pretend to be reading, or the stream would restart the read.
  handle.reading = true;
  return true;
}

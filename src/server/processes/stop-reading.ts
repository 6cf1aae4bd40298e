/** Node reads ahead on a paused socket, and has no public way to stop that. */
import { Socket } from "node:net";
import type { ClientSocket } from "../../protocols/open-port.ts";

interface Handle {
  reading: boolean;
  readStop?(): void;
}

/**
 * Leaves all further bytes in the kernel, so that another process can take the socket. False: this
 * is impossible, as with TLS, whose keys are in this process.
 */
export function stopReading(socket: ClientSocket): socket is Socket {
  const handle = Reflect.get(socket, "_handle") as Handle | null | undefined;
  const isPlain = Object.getPrototypeOf(socket) === Socket.prototype;
  if (!isPlain || handle?.readStop === undefined || process.platform === "win32") return false;
  handle.readStop();
  // Otherwise the stream would start it again.
  handle.reading = true;
  return true;
}

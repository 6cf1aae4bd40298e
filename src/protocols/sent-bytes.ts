/**
 * Measures the progress of a socket in the middle of a large write, which Node reports only when it
 * is complete. This reads the private fields that Node's own socket timeout uses.
 */
import { InterNodeStream } from "../cluster/inter-node-stream.ts";

interface Handle {
  /** The TCP handle below a TLS handle. */
  readonly _parent?: Handle | null;
  readonly bytesWritten?: number;
  readonly writeQueueSize?: number;
}

/** Returns how many bytes have been sent so far, or 0 if that is unknown, as for a closed socket. */
export function sentBytesOf(socket: object): number {
  if (socket instanceof InterNodeStream) return socket.sentBytes;
  const outer = Reflect.get(socket, "_handle") as Handle | null | undefined;
  const handle = outer?._parent ?? outer;
  return (handle?.bytesWritten ?? 0) - (handle?.writeQueueSize ?? 0);
}

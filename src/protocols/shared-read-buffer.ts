/**
 * Makes an accepted socket read into one shared buffer, as the `onread` option does for a client's
 * socket. Otherwise each read allocates 64 KB, shrinks them, and passes through the stream's queue:
 * an eighth of the time of a small request.
 *
 * Node has no such option for servers, so this sets the two fields that the option sets. Where they
 * are missing the socket stays as it is. Either way it emits "data" with bytes that may be kept.
 */
import { Socket } from "node:net";
import { allocateBuffer } from "../base/allocate.ts";
import { bufferView } from "../base/buffer-view.ts";
import type { ClientSocket } from "./open-port.ts";

const shared = Buffer.allocUnsafeSlow(64 * 1024);
const sharedMemory = shared.buffer;

interface Handle {
  useUserBuffer?(buffer: Buffer): void;
}

/**
 * Switches the socket to the shared read buffer. Returns false if it cannot, as for TLS sockets and
 * relayed connections.
 */
export function useSharedReadBuffer(socket: ClientSocket): boolean {
  if (Object.getPrototypeOf(socket) !== Socket.prototype) return false;
  const handle = Reflect.get(socket, "_handle") as Handle | null | undefined;
  const symbols = Object.getOwnPropertySymbols(socket);
  const buffer = symbols.find(({ description }) => description === "kBuffer");
  const callback = symbols.find(({ description }) => description === "kBufferCb");
  if (!handle?.useUserBuffer || buffer === undefined || callback === undefined) return false;
  Reflect.set(socket, buffer, shared);
  Reflect.set(socket, callback, (length: number): boolean => {
    const chunk = allocateBuffer(length);
    chunk.set(bufferView(sharedMemory, 0, length));
    if (socket.readableFlowing !== true || socket.readableLength > 0) return socket.push(chunk);
    socket.emit("data", chunk);
    return true;
  });
  handle.useUserBuffer(shared);
  return true;
}

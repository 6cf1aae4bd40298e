/**
 * Frees a large buffer at once. V8 collects buffers only after about 64 MB of them, which a stream of
 * short-lived ones would add to the process's memory.
 */
import { MessageChannel } from "node:worker_threads";
import type { MessagePort } from "node:worker_threads";

/** Smaller buffers may share Node's pool. */
const BYTES_MIN = 64 * 1024;
let closedPort: MessagePort | undefined;

/** Nothing may use the buffer afterwards, nor any other view of its memory. */
export function freeBuffer({ buffer }: Uint8Array): void {
  if (buffer.byteLength < BYTES_MIN) return;
  if (closedPort === undefined) {
    closedPort = new MessageChannel().port1;
    closedPort.close();
  }
  // A transfer detaches the memory, and a closed port discards the message.
  closedPort.postMessage(undefined, [buffer as ArrayBuffer]);
}

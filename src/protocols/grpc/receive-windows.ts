/**
 * Raises the receive windows of HTTP/2 sessions. With the default of 64 kB, a sender waits for a
 * round trip after every 64 kB or less, so distance limits its throughput.
 */
import type { Http2Session } from "node:http2";
import { processMemory } from "../../ports/memory-gauge.ts";
import { SMALL_MESSAGE_BYTES } from "../message-allowance.ts";

const STREAM_WINDOW_BYTES_MAX = 4 * 1024 * 1024;
/** A paused stream still receives its window, so a small memory budget gets a smaller window. */
const PART_OF_BUDGET = 1 / 512;
/** This costs no memory: Node reopens a session's window on receipt, even for paused streams. */
const SESSION_WINDOW_BYTES = 16 * 1024 * 1024;

export function streamWindowBytes(budgetBytes: number): number {
  const affordable = Math.floor(budgetBytes * PART_OF_BUDGET);
  return Math.min(STREAM_WINDOW_BYTES_MAX, Math.max(SMALL_MESSAGE_BYTES, affordable));
}

/** Takes a new session of a client or a server. */
export function raiseReceiveWindows(session: Http2Session): void {
  const raise = (): void => {
    if (session.destroyed) return;
    session.settings({ initialWindowSize: streamWindowBytes(processMemory.budgetBytes) });
    session.setLocalWindowSize(SESSION_WINDOW_BYTES);
  };
  if (session.connecting) session.once("connect", raise);
  else raise();
}

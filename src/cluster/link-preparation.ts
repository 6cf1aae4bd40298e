/**
 * An optional phase between the handshake of a link and its first use, in which the accepting
 * process sends bulk data. Both processes regard the link as down meanwhile, so nothing else is
 * sent on it, and nothing can rely on data that has not arrived.
 *
 *   dialler   ── hello, able to prepare ──▶
 *             ◀── hello, will prepare ──     acceptor
 *             ◀── calls of "prepare" ──
 *             ◀── notice "prepared" ──       the link is up
 *
 * Earlier releases neither send nor read the flag in "hello", so their links are up at once.
 */
import type { Clock, Timer } from "../ports/clock.ts";
import type { ShardLink } from "./shard-link.ts";

/** The dialler closes the link if the next message of the preparation takes longer. */
export const PREPARATION_SILENCE_MS_MAX = 10_000;

export interface PreparingLink {
  /** Passes a message to LinkPreparation.receive() at the other end. */
  call(message: unknown): Promise<unknown>;
  /** Ends the preparation. The listeners of ShardLinkManager.onUp() run during this call. */
  up(): void;
}

export interface LinkPreparation {
  isNeeded(): boolean;
  /** Runs in the accepting process. If it rejects, the link is closed. */
  send(shard: number, link: PreparingLink): Promise<void>;
  receive(message: unknown): Promise<void> | void;
}

/** Runs the acceptor's side. `up` is called only while the link is open. */
export async function sendPreparation(
  preparation: LinkPreparation,
  { shard, link }: { readonly shard: number; readonly link: ShardLink },
  up: () => void,
): Promise<void> {
  const finish = (): void => {
    if (link.isClosed) return;
    link.notify("prepared", []);
    up();
  };
  try {
    await preparation.send(shard, {
      call: (message) => link.call("prepare", [message]),
      up: finish,
    });
  } catch {
    // The other process dials again.
    link.close();
  }
}

/** Runs the dialler's side. Returns the handler of the link's messages until the link is up. */
export function receivePreparation(
  preparation: LinkPreparation,
  { clock, link }: { readonly clock: Clock; readonly link: ShardLink },
  up: () => void,
): { serve(name: string, args: readonly unknown[]): unknown; cancel(): void } {
  const watch = (): Timer | undefined =>
    link.isClosed ? undefined : clock.after(PREPARATION_SILENCE_MS_MAX, () => link.close());
  let timer = watch();
  const receive = async (message: unknown): Promise<void> => {
    await preparation.receive(message);
    timer = watch();
  };
  return {
    serve: (name, [message]) => {
      timer?.cancel();
      return name === "prepared" ? up() : receive(message);
    },
    cancel: () => timer?.cancel(),
  };
}

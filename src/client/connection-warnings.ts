/**
 * Warns once when a connection is lost and once when it is restored, regardless of how many
 * subscriptions use the connection. A handover is routine, so it is reported only if it takes long.
 */
import type { CronosError } from "../base/errors.ts";

/** Another node or a restarted shard usually takes over within a few seconds. */
export const HANDOVER_QUIET_MS = 10_000;

/** All ends of a subscription have the same code, also from earlier releases, so the text decides. */
const handoverReasons = [
  /Server is shutting down/,
  /The process of shard \d+ (has ended|is down)/,
  /The leader is unavailable/,
];

/** The time for which one subscription has been disconnected. */
export interface Outage {
  /** The error that ended its stream. Later errors are those of its attempts to reconnect. */
  readonly cause: CronosError;
  readonly elapsedMs: number;
}

export class ConnectionLossReporter {
  readonly #server: { readonly address: string };
  readonly #warn: (message: string) => void;
  #isLost = false;

  /** `server.address` is read for each warning, because it changes after a failover. */
  constructor(server: { readonly address: string }, warn: (message: string) => void) {
    this.#server = server;
    this.#warn = warn;
  }

  /** Reports the error that caused a retry. Only UNAVAILABLE counts as a lost connection. */
  failed({ code, message }: CronosError, { cause, elapsedMs }: Outage): void {
    if (this.#isLost || code !== "UNAVAILABLE") return;
    const isHandover = handoverReasons.some((reason) => reason.test(cause.message));
    if (isHandover && elapsedMs < HANDOVER_QUIET_MS) return;
    this.#isLost = true;
    this.#warn(`Connection to ${this.#server.address} lost, connecting again: ${message}`);
  }

  connected(): void {
    if (!this.#isLost) return;
    this.#isLost = false;
    this.#warn(`Connected to ${this.#server.address} again`);
  }
}

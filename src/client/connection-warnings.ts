/**
 * Warns once when a connection is lost and once when it is restored, regardless of how many
 * subscriptions use the connection.
 */
import type { CronosError } from "../base/errors.ts";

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
  failed({ code, message }: CronosError): void {
    if (this.#isLost || code !== "UNAVAILABLE") return;
    this.#isLost = true;
    this.#warn(`Connection to ${this.#server.address} lost, connecting again: ${message}`);
  }

  connected(): void {
    if (!this.#isLost) return;
    this.#isLost = false;
    this.#warn(`Connected to ${this.#server.address} again`);
  }
}

/**
 * HTTP on the port of Redis' clients. A web page can make the browser send a request to any port of
 * this machine, and each line of its body would be a command. The lines before it give it away.
 */
import type { Clock } from "../../ports/clock.ts";
import { CronosError } from "../../base/errors.ts";

/** Between two entries of the log: a page may send any number of requests. */
const TOLD_MS = 60_000;

/** Whether a command's name is the start of a POST, or the header that every request has. */
export function isHttp(name: Buffer): boolean {
  return (name.length === 4 || name.length === 5) && /^(?:post|host:)$/i.test(name.toString());
}

export class HttpWarning {
  readonly #clock: Clock;
  readonly #warn: (fault: CronosError) => void;
  #toldAt = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock, warn: (fault: CronosError) => void) {
    this.#clock = clock;
    this.#warn = warn;
  }

  /** Tells of a connection that was closed, unless another one was told of lately. */
  closed(address: string): void {
    const now = this.#clock.monotonic();
    if (now - this.#toldAt < TOLD_MS) return;
    this.#toldAt = now;
    const text = `Connection from ${address} was closed: it sent HTTP, possibly from a web page`;
    this.#warn(new CronosError("PERMISSION_DENIED", text));
  }
}

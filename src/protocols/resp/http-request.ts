/**
 * Detects HTTP requests on the RESP port. A web page can make the browser send a request to any
 * local port, and each line of the body would run as a command. The request line and the headers
 * reveal such a request before its body.
 */
import type { Clock } from "../../ports/clock.ts";
import { CronosError } from "../../base/errors.ts";

/** The minimum interval between warnings, since a page can send any number of requests. */
const WARNING_INTERVAL_MS = 60_000;

/** Whether a command name is "POST" or "Host:", the header that every HTTP request has. */
export function looksLikeHttp(name: Buffer): boolean {
  return (name.length === 4 || name.length === 5) && /^(?:post|host:)$/i.test(name.toString());
}

export class HttpRequestWarningLog {
  readonly #clock: Clock;
  readonly #warn: (fault: CronosError) => void;
  #warnedAt = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock, warn: (fault: CronosError) => void) {
    this.#clock = clock;
    this.#warn = warn;
  }

  /** Logs that a connection was closed, unless such a warning was logged recently. */
  closed(address: string): void {
    const now = this.#clock.monotonic();
    if (now - this.#warnedAt < WARNING_INTERVAL_MS) return;
    this.#warnedAt = now;
    const text = `Connection from ${address} was closed: it sent HTTP, possibly from a web page`;
    this.#warn(new CronosError("PERMISSION_DENIED", text));
  }
}

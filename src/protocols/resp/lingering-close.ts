/**
 * Closes a socket without losing its last reply. Closing a socket that has unread input resets the
 * connection, which makes the client's system drop the reply. So input is discarded until the
 * client has been silent for a moment, or until a deadline.
 */
import type { Clock, Timer } from "../../ports/clock.ts";
import type { ClientSocket } from "../open-port.ts";

/** The time for which the client must be silent before its socket is closed. */
const QUIET_MS = 50;
/** The maximum time that a socket stays open after its last reply. */
const LINGER_MS = 5_000;

export class LingeringClose {
  readonly #socket: ClientSocket;
  readonly #clock: Clock;
  readonly #destroy: () => void;
  #deadline: Timer | undefined;
  #quiet: Timer | undefined;
  #quietMs: number;
  #isCancelled = false;

  constructor(socket: ClientSocket, clock: Clock, destroy: () => void) {
    this.#socket = socket;
    this.#clock = clock;
    this.#destroy = destroy;
    // On a connection through another node, the last reply may still be in flight, so wait longer.
    this.#quietMs = "taken" in socket ? LINGER_MS : QUIET_MS;
  }

  get hasStarted(): boolean {
    return this.#deadline !== undefined;
  }

  /** Skips the quiet period on a direct connection, because no input is expected after QUIT. */
  skipQuietPeriod(): void {
    if (this.#quietMs === QUIET_MS) this.#quietMs = 0;
  }

  startDeadline(): void {
    this.#deadline = this.#clock.after(LINGER_MS, this.#destroy);
  }

  /** Closes the sending side, and starts the quiet period once all output has been written. */
  endOutput(): void {
    this.#socket.once("finish", () => this.#closeWhenQuiet());
    this.#socket.end();
    this.#socket.resume();
  }

  /** Restarts the quiet period, if it has begun. */
  onInput(): void {
    if (this.#quiet !== undefined) this.#closeWhenQuiet();
  }

  /** Stops the timers, because the socket has been closed or handed over. */
  cancel(): void {
    this.#isCancelled = true;
    this.#deadline?.cancel();
    this.#quiet?.cancel();
  }

  #closeWhenQuiet(): void {
    this.#quiet?.cancel();
    if (this.#quietMs === 0) this.#destroy();
    else if (!this.#isCancelled) this.#quiet = this.#clock.after(this.#quietMs, this.#destroy);
  }
}

/**
 * Runs a list of calls as one interactive transaction of a session, for atomic() in this process
 * or from a client.
 *
 * The transaction begins in a turn of its own, and short calls need no I/O. So it commits before
 * any other code runs, and cannot conflict. Only a long list or call pauses, like any transaction.
 */
import type { LibrarySession } from "../library-session.ts";

/** A pause allows conflicts, so a list gets more than one time slice to do without. */
const UNPAUSED = { ms: 16, calls: 500 };

export class AtomicCallSequence {
  /** After a failed commit, the position of the call whose deferred change has failed, if known. */
  failedAtCommit: number | undefined;
  readonly #session: LibrarySession;
  #pauseAt = 0;

  constructor(session: LibrarySession) {
    this.#session = session;
  }

  /** `check` runs right before the transaction begins, and throws or returns its namespace. */
  async begin(check?: () => string | undefined): Promise<void> {
    this.failedAtCommit = undefined;
    await this.#session.turnAlone();
    await this.#session.begin(false, check?.());
    this.#pauseAt = this.#session.sliceClock.monotonic() + UNPAUSED.ms;
  }

  /** Returns a promise if the call at this position must wait for the next time slice. */
  before(position: number): Promise<void> | undefined {
    const clock = this.#session.sliceClock;
    if (position === 0) return undefined;
    if (position % UNPAUSED.calls !== 0 && clock.monotonic() < this.#pauseAt) return undefined;
    const pause = this.#session.slices();
    return pause().then(() => void (this.#pauseAt = clock.monotonic() + UNPAUSED.ms / 4));
  }

  /** Attributes the changes that are deferred from now on to this call, or to none. */
  attributeTo(position: number | undefined): void {
    this.#session.markCommit(() => (this.failedAtCommit = position));
  }
}

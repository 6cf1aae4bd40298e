/**
 * The logical sessions of all clients. A session is registered only when it runs a retryable write
 * or a transaction.
 */
import type { Session } from "../../../engine/sessions/session.ts";
import type { Clock } from "../../../ports/clock.ts";
import { ClientSession } from "./client-session.ts";

const SESSIONS_MAX = 10_000;
const MOVE_MS = 1_000;

export class ClientSessionRegistry {
  readonly #clock: Clock;
  readonly #openSession: () => Session;
  /** The sessions in least-recently-used order, accurate to `MOVE_MS`. */
  readonly #sessions = new Map<string, ClientSession>();

  constructor(clock: Clock, openSession: () => Session) {
    this.#clock = clock;
    this.#openSession = openSession;
  }

  find(id: string): ClientSession | undefined {
    return this.#sessions.get(id);
  }

  /** Returns the session with this id, creating it if necessary. */
  use(id: string): ClientSession {
    const now = this.#clock.monotonic();
    let session = this.#sessions.get(id);
    if (session === undefined) {
      session = new ClientSession(id, this.#openSession);
      this.#evictIfFull();
    } else {
      if (now - session.lastMove < MOVE_MS) return session;
      this.#sessions.delete(id);
    }
    this.#sessions.set(id, session);
    session.lastMove = now;
    return session;
  }

  /** Removes a session and aborts its open transaction. */
  end(id: string): void {
    const session = this.#sessions.get(id);
    if (session === undefined) return;
    session.abort();
    this.#sessions.delete(id);
  }

  /** Ends all sessions whose ids begin with `start`. */
  endAll(start: string): void {
    for (const id of this.#sessions.keys()) if (id.startsWith(start)) this.end(id);
  }

  /** Returns all sessions whose ids begin with `start`. */
  all(start: string): readonly ClientSession[] {
    return [...this.#sessions.values()].filter(({ id }) => id.startsWith(start));
  }

  get openTransactions(): number {
    return [...this.#sessions.values()].filter(({ isOpen }) => isOpen).length;
  }

  close(): void {
    this.endAll("");
  }

  #evictIfFull(): void {
    if (this.#sessions.size < SESSIONS_MAX) return;
    for (const [id, { isOpen, writing }] of this.#sessions) {
      if (isOpen || writing !== undefined) continue;
      this.end(id);
      return;
    }
  }
}

/**
 * Decides whether a node without a leader should keep its clients waiting. The lease alone does not
 * say: a leader also misses renewals while the NATS servers elect, and then goes on.
 *
 *   the node knows no valid lease, and                   meaning
 *   hears other nodes, none of which leads               nobody leads: waiting is best
 *   hears no other node, or one that holds the lease     it is cut off: clients must move on
 *   cannot connect to most NATS servers                  the same, together with those it hears
 *
 * No safety rests on it.
 */
import type { Clock } from "../ports/clock.ts";
import type { Members } from "./members.ts";

/** Enough to connect to another NATS server, or for the last node left to take the lease. */
const CUT_OFF_MS = 2_000;
/** Nodes send news about three times as often. */
const SILENT_MS = 1_200;

interface Contact {
  readonly hasLeader: boolean;
  /** See leave-broker.ts. */
  readonly isInMinority?: boolean;
}

export class CutOffWatch {
  readonly #clock: Clock;
  readonly #members: Pick<Members, "all">;
  readonly #tickMs: number;
  #lookedAt: number;
  /** The only node of a cluster hears nobody, and its clients have nowhere to go. */
  #knowsOthers = false;
  #leaderlessMs = 0;
  #apartMs = 0;
  #isInMinority = false;

  constructor(clock: Clock, members: Pick<Members, "all">, tickMs: number) {
    this.#clock = clock;
    this.#members = members;
    this.#tickMs = tickMs;
    this.#lookedAt = clock.monotonic();
  }

  get isCutOff(): boolean {
    return (this.#isInMinority ? this.#leaderlessMs : this.#apartMs) >= CUT_OFF_MS;
  }

  /** For how long the node has run without knowing a valid lease. */
  get leaderlessMs(): number {
    return this.#leaderlessMs;
  }

  /** To be called at each tick. */
  look({ hasLeader, isInMinority = false }: Contact): void {
    const now = this.#clock.monotonic();
    // A process that stalled has not read its sockets, so that time says nothing.
    const passedMs = Math.min(now - this.#lookedAt, this.#tickMs);
    this.#lookedAt = now;
    const { all } = this.#members;
    this.#knowsOthers ||= all.length > 0;
    this.#isInMinority = isInMinority && this.#knowsOthers;
    const heard = all.filter(({ silentMs }) => silentMs < SILENT_MS);
    const isAlone = this.#knowsOthers && heard.length === 0;
    const isApart = !hasLeader && (isAlone || heard.some(({ role }) => role === "leading"));
    this.#leaderlessMs = hasLeader ? 0 : this.#leaderlessMs + passedMs;
    this.#apartMs = isApart ? this.#apartMs + passedMs : 0;
  }
}

/**
 * Defines the states of an event, and the counts that a cancel or reschedule returns. If the state
 * differs between groups, the first of these states wins: running, retrying, ready, dead,
 * acknowledged.
 *
 *   pending       the event is not due yet
 *   ready         the event is due and no handler has it, also in a topic without groups
 *   retrying      the event failed and waits for its next attempt
 *   running       a handler is processing the event
 *   acknowledged  every group has finished the event
 *   dead          the event is a dead letter in one group, and the other groups have finished it
 */
export type EventState = "pending" | "ready" | "retrying" | "running" | "acknowledged" | "dead";

/** The states in order of precedence, highest first. */
const statesByPrecedence = [
  "running",
  "retrying",
  "ready",
  "dead",
  "acknowledged",
  "pending",
] as const;

/** Combines an event's states in several groups by precedence. Returns `ready` for no groups. */
export function combineGroupStates(states: readonly EventState[]): EventState {
  return statesByPrecedence.find((state) => states.includes(state)) ?? "ready";
}

/** Returns whether a consumer may still process an event in this state. */
export function isUnfinished(state: EventState): boolean {
  return state !== "acknowledged" && state !== "dead";
}

/**
 * The number of selected events in each state. See ChangedEvents in engine/events/events-api.ts.
 */
export class EventCountsByState {
  pending = 0;
  ready = 0;
  retrying = 0;
  running = 0;
  finished = 0;
  unknown = 0;

  get changed(): number {
    return this.pending + this.ready + this.retrying + this.running;
  }

  /** The most advanced state among the changed events: running, retrying, ready or pending. */
  get first(): Exclude<EventState, "acknowledged" | "dead"> {
    if (this.running > 0) return "running";
    if (this.retrying > 0) return "retrying";
    return this.ready > 0 ? "ready" : "pending";
  }

  add(state: EventState): void {
    if (state === "acknowledged" || state === "dead") this.finished++;
    else this[state]++;
  }

  addAll(counts: EventCountsByState, sign: 1 | -1 = 1): void {
    this.pending += sign * counts.pending;
    this.ready += sign * counts.ready;
    this.retrying += sign * counts.retrying;
    this.running += sign * counts.running;
    this.finished += sign * counts.finished;
  }
}

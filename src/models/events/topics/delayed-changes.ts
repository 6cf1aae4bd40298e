/**
 * The cancels, reschedules, replacements and signals of a topic that wait for a transaction which
 * delays all writers. Due work does not wait for such a transaction, and would overtake them.
 *
 * So the topic's time stops at the oldest of these calls: what becomes due later waits for it.
 * That time advances as calls end, so a steady flow of them cannot stop the topic for good.
 * Events still fire, and wait in their queues, so that later publishes do not get ahead of them.
 */
import { getOrCreate } from "../../../base/maps.ts";

interface DelayedSignal {
  readonly id: string;
  readonly name: string;
  /** The identity of the request distinguishes the signal from an equal, later one. */
  readonly request: object;
}

export interface DelayedChange {
  readonly calledAt: number;
  /** Resolves after the change has been removed. */
  readonly ended: Promise<void>;
  readonly signal?: DelayedSignal | undefined;
}

export class DelayedChanges {
  /** Sets keep the order of the calls. */
  readonly #changes = new Set<DelayedChange>();
  readonly #signalsByRun = new Map<string, Set<DelayedChange>>();
  readonly #signalTimes = new WeakMap<object, number>();

  get oldest(): DelayedChange | undefined {
    return this.#changes.values().next().value;
  }

  add(change: DelayedChange): void {
    this.#changes.add(change);
    const { signal, calledAt } = change;
    if (signal === undefined) return;
    getOrCreate(this.#signalsByRun, signal.id, () => new Set()).add(change);
    // A call is added again at each place where it waits.
    if (!this.#signalTimes.has(signal.request)) this.#signalTimes.set(signal.request, calledAt);
  }

  remove(change: DelayedChange): void {
    this.#changes.delete(change);
    if (change.signal === undefined) return;
    const signals = this.#signalsByRun.get(change.signal.id);
    signals?.delete(change);
    if (signals?.size === 0) this.#signalsByRun.delete(change.signal.id);
  }

  /** Returns when a signal was sent, if it has been delayed. */
  timeOf(request: object): number | undefined {
    return this.#signalTimes.get(request);
  }

  /** Returns the oldest signal to a run, optionally with one of these names. */
  signalTo(runId: string, names?: readonly string[]): DelayedChange | undefined {
    for (const change of this.#signalsByRun.get(runId) ?? [])
      if (names?.some((name) => name === change.signal?.name) !== false) return change;
    return undefined;
  }
}

/** Returns the latest due time of work that may start now. EventsModel.resume() starts the rest. */
export function dueTimeLimit(topic: {
  readonly delayedChanges?: DelayedChanges | undefined;
}): number {
  return topic.delayedChanges?.oldest?.calledAt ?? Number.POSITIVE_INFINITY;
}

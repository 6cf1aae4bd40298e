/** Collects and stores the changes that one operation makes to pending and fired events. */
import { finishSteps } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { EventLocation } from "../dedup/find-event.ts";
import { AwaitedEventFinder } from "./awaited-event-finder.ts";
import type { AwaitedEventFinderDependencies } from "./awaited-event-finder.ts";
import type { CheckedFiredEvents } from "./drafted-fired-events.ts";
import { EventCountsByState, isUnfinished } from "./event-state.ts";
import { CHECKED_EVENTS_PER_STEP, FiredEventEditor } from "./fired-event-editor.ts";
import type { FiredEventEditorHooks } from "./fired-event-editor.ts";
import { PendingEventEditor } from "./pending-event-editor.ts";
import type { DueEvents, EventChange, PendingEventEditorHooks } from "./pending-event-editor.ts";
import type { MatchingOffsets } from "./pending-scan.ts";

/** One operation of a bulk change accepts no more events once it reaches either limit. */
export const CHANGED_EVENTS = 1024;
/** Ending a workflow run takes about 0.4 ms, so an operation takes far fewer events of runs. */
export const CHANGED_RUNS = 32;
const CHANGED_BYTES = 256 * 1024;
/**
 * Reading a block or the state of a fired event counts as this many events toward an operation's
 * limit, CHANGED_EVENTS.
 */
const LOOKUP_EVENTS = 3;
const EVENTS_PER_REPORT = 64;

export interface ChangedEvent extends EventLocation {
  readonly hasFired: boolean;
  /** Whether a draft has dealt with the event's run, and its link to a batch or step. */
  readonly isEndDrafted?: boolean | undefined;
}

export interface StepHooks
  extends PendingEventEditorHooks, FiredEventEditorHooks, AwaitedEventFinderDependencies {
  /**
   * Called before events are cancelled or rescheduled, while they can still be read. The function
   * that it returns is called after the change, and may change other events.
   */
  onChanging(tx: Transaction, events: readonly ChangedEvent[], change: EventChange): () => void;
  /** See EventResultStore.hasEnded(). */
  hasEnded(tx: Transaction, event: EventLocation): boolean;
}

export class ChangeStep {
  readonly #pending: PendingEventEditor;
  readonly #fired: FiredEventEditor;
  readonly #awaited: AwaitedEventFinder | undefined;
  readonly #change: EventChange;
  readonly #counts = new EventCountsByState();
  readonly #tx: Transaction;
  readonly #hooks: StepHooks;
  #changed: ChangedEvent[] = [];
  #events = 0;
  /** The runs that a cancel stops without removing their events, by partition and offset. */
  readonly #runStops = new Map<string, () => void>();

  constructor(tx: Transaction, change: EventChange, hooks: StepHooks) {
    this.#tx = tx;
    this.#hooks = hooks;
    this.#pending = new PendingEventEditor(tx, change, hooks);
    this.#fired = new FiredEventEditor(tx, hooks);
    this.#awaited = change.kind === "cancel" ? undefined : new AwaitedEventFinder(tx, hooks);
    this.#change = change;
  }

  /** Whether an operation of a bulk change should take no more events. */
  get isFull(): boolean {
    const bytes = this.#pending.bytes + this.#fired.bytes;
    return this.#events >= CHANGED_EVENTS || bytes >= CHANGED_BYTES;
  }

  /** The first unfinished event of `successorsOf` is changed in place of a finished one. */
  add(
    { partition, offsets }: MatchingOffsets,
    successorsOf?: (finished: EventLocation) => Iterable<EventLocation>,
  ): void {
    this.#events += offsets.length + LOOKUP_EVENTS;
    // Successors are in other blocks, so they come last. Otherwise each event would read a block.
    const finished = offsets.filter((offset) => !this.#addIfUnfinished({ partition, offset }));
    for (const offset of finished)
      if (!this.#addFirstUnfinished(successorsOf?.({ partition, offset }) ?? []))
        this.#counts.finished++;
  }

  #addFirstUnfinished(locations: Iterable<EventLocation>): boolean {
    for (const location of locations) {
      this.#events += 1 + LOOKUP_EVENTS;
      if (this.#addIfUnfinished(location)) return true;
    }
    return false;
  }

  #addIfUnfinished(location: EventLocation): boolean {
    if (this.#fired.has(location)) return true;
    const sparesEnded = this.#change.kind === "cancel" && this.#change.unlessEnded === true;
    if (sparesEnded && this.#hooks.hasEnded(this.#tx, location)) return false;
    if (!this.#fired.isKnownAsFired(location) && this.addIfPending(location)) return true;
    this.#events += LOOKUP_EVENTS;
    if (this.#change.kind === "cancel" && this.#addIfKept(location)) return true;
    if (this.#awaited?.isAwaited(location) === true) return true;
    const state = this.#fired.add(location);
    if (!isUnfinished(state)) return false;
    this.#counts.add(state);
    this.#changed.push({ partition: location.partition, offset: location.offset, hasFired: true });
    return true;
  }

  #addIfKept(location: EventLocation): boolean {
    const kept = this.#fired.findKept(location);
    if (kept === undefined || !isUnfinished(kept.state)) return false;
    const key = `${location.partition.number} ${location.offset}`;
    if (!this.#runStops.has(key)) this.#counts.add(kept.state);
    this.#runStops.set(key, kept.stopRun);
    return true;
  }

  addEach(locations: Iterable<EventLocation>): void {
    for (const { partition, offset } of locations) this.add({ partition, offsets: [offset] });
  }

  /** Adds unfinished events, which all count as ready. It must come before add(). */
  addKnown(known: CheckedFiredEvents["known"]): void {
    this.#fired.setKnown(known);
    this.#changed = this.#changed.concat(...known.values());
    this.#counts.ready = this.#changed.length;
  }

  /** Adds the event only if it is pending, and returns whether it is. */
  addIfPending(location: EventLocation): boolean {
    const { partition, offset } = location;
    const isPending = this.#pending.add(location);
    if (isPending) this.#changed.push({ partition, offset, hasFired: false });
    return isPending;
  }

  store(): EventCountsByState {
    const onChanged = this.#hooks.onChanging(this.#tx, this.#changed, this.#change);
    finishSteps(this.#storeEvents(undefined));
    onChanged();
    for (const stopRun of this.#runStops.values()) stopRun();
    return this.#counts;
  }

  /** Works like store(), but leaves the effects on batches and runs to the caller, in `reports`. */
  *storeUnreported(reports: (() => void)[], drafted?: DueEvents): Steps<EventCountsByState> {
    const changed = this.#changed;
    for (let from = 0, to = 0; from < changed.length; from = to) {
      if (from > 0) yield;
      const end = Math.min(changed.length, from + CHECKED_EVENTS_PER_STEP);
      for (let left = EVENTS_PER_REPORT; left > 0 && to < end; to++)
        if (changed[to]?.isEndDrafted !== true) left--;
      reports.push(this.#hooks.onChanging(this.#tx, changed.slice(from, to), this.#change));
    }
    for (const stopRun of this.#runStops.values()) reports.push(stopRun);
    yield* this.#storeEvents(drafted);
    return this.#counts;
  }

  *#storeEvents(drafted: DueEvents | undefined): Steps<void> {
    const change = this.#change;
    this.#counts.pending += yield* this.#pending.store(drafted);
    yield* this.#fired.store(change.kind === "cancel" ? undefined : change.at);
    const { changed } = this.#counts;
    if (change.kind === "cancel" && changed > 0) this.#hooks.reportCancelCount(this.#tx, changed);
  }
}

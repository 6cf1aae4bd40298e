/**
 * Decides in which order sliced writes, and the commands that wait for them, get their keys. Each
 * has a place, numbered on arrival. Keys are identified by their header rows.
 *
 *   a command       waits for running writes, so a small one overtakes the queued writes
 *   a sliced write  queues after its first slice, behind all earlier places on its keys
 *   an ordered call waits for running writes and for earlier places
 *   a read          waits only for the writes of woken clients, which Redis serves before any command
 *
 * Invariant: a place waits only for earlier places and for running writes, which wait for no place.
 * So there is no cycle, and later writes delay a waiting command only by their first slices.
 * Each place belongs to a request in progress, so the limits on requests also bound the places.
 */
import type { Key } from "../../base/key.ts";
import type { RowReservations } from "../../shard/row-reservations.ts";
import { PackedKeySet } from "../../store/packed-key-set.ts";

export interface TurnRequest {
  readonly rows: readonly Key[];
  /** Further keys, which the command only reads. It takes no place on them. */
  readonly readRows?: readonly Key[];
  /**
   * Set for an ordered call: a call of the library whose client's gate is in another process. It
   * must not overtake earlier calls on its keys, even if it only reads.
   */
  readonly ordered?: "read" | "write";
  /** Called after each wait. Returns a promise if something else now delays the command. */
  readonly ready?: () => Promise<void> | undefined;
}

class Signal {
  fire!: () => void;
  readonly fired = new Promise<void>((resolve) => (this.fire = resolve));
}

export interface Place {
  readonly number: number;
  readonly left: Signal;
}

export interface WriteKind {
  /** Whether ordered reads wait for the write too. */
  readonly delaysReads: boolean;
  /** Whether its client was blocked on the keys. All reads then wait for the write. */
  readonly wasBlocked: boolean;
  /** If false, the write runs at once, because the waiting commands must not overtake it. */
  readonly mayQueue: boolean;
}

export interface WritePlace extends Place, WriteKind {
  /** The writer adds them in slices. A row that is still missing can cause a further attempt. */
  readonly rows: PackedKeySet;
}

export class KeyTurns {
  readonly #reservations: RowReservations;
  readonly #writes = new Set<WritePlace>();
  /** The writes that are not queued. The signal fires when the write ends or queues. */
  readonly #running = new Map<WritePlace, Signal>();
  readonly #commands = new Map<Key, Set<Place>>();
  /** The last ordered call that waits for each row. It leaves after all earlier ones. */
  readonly #lastCalls = new Map<Key, Place>();
  #arrivals = 0;

  constructor(reservations: RowReservations) {
    this.#reservations = reservations;
  }

  get isIdle(): boolean {
    return (
      this.#writes.size + this.#commands.size + this.#lastCalls.size === 0 &&
      this.#reservations.isEmpty
    );
  }

  /** Whether a request needs `readRows`. */
  get isServingBlockedClient(): boolean {
    for (const write of this.#running.keys()) if (write.wasBlocked) return true;
    return false;
  }

  /** Returns a promise if a running write uses one of the rows, or a transaction has reserved it. */
  whenFree(rows: readonly Key[]): Promise<void> | undefined {
    return this.#whenStopped({ rows }) ?? this.#reservations.whenFree(rows);
  }

  /** Whether the command must start through inTurn(). */
  mustWait(request: TurnRequest): boolean {
    return (
      this.#whenStopped(request) !== undefined ||
      this.#placesBefore(request).size > 0 ||
      (request.ordered !== "read" && this.#reservations.covers(request.rows))
    );
  }

  /** Calls `start` in the tick in which the rows are found free, so that nothing can come between. */
  async inTurn<T>(request: TurnRequest, start: () => T | Promise<T>): Promise<T> {
    const { rows, ordered, ready } = request;
    for (;;) {
      const before = this.#placesBefore(request);
      const place = this.#addWaiter(request);
      let reserved: Promise<void> | undefined;
      try {
        let busy = before.size > 0 ? whenAllLeft(before) : this.#whenStopped(request);
        for (; busy !== undefined; busy = this.#whenStopped(request)) {
          await busy;
          await ready?.();
        }
        reserved = ordered === "read" ? undefined : this.#reservations.whenFree(rows);
        if (reserved === undefined) return start();
      } finally {
        this.#removeWaiter(request, place);
      }
      // The place is given up, because the transaction may be awaiting a call that is behind it.
      await reserved;
      await ready?.();
    }
  }

  /** Adds a write that has run its first slice. It counts as running. */
  addWrite(kind: WriteKind): WritePlace {
    const write = { ...kind, ...this.#newPlace(), rows: new PackedKeySet() };
    this.#writes.add(write);
    this.resume(write);
    return write;
  }

  /** Adds to `found` the places on this row that the write must wait for. */
  findPlacesBefore(write: WritePlace, row: Key, found: Set<Place>): void {
    if (!write.mayQueue) return;
    for (const other of this.#writes) {
      const isBefore = other.number < write.number || !other.mayQueue;
      if (isBefore && !found.has(other) && other.rows.has(row)) found.add(other);
    }
    for (const command of this.#commands.get(row) ?? [])
      if (command.number < write.number) found.add(command);
    const call = this.#lastCalls.get(row);
    if (call !== undefined && call.number < write.number) found.add(call);
  }

  /** Lets commands use the write's keys until resume(). Resolves when these places have left. */
  queue(write: WritePlace, before: ReadonlySet<Place>): Promise<void> {
    this.#stop(write);
    return whenAllLeft(before);
  }

  resume(write: WritePlace): void {
    this.#running.set(write, new Signal());
  }

  removeWrite(write: WritePlace): void {
    this.#writes.delete(write);
    this.#stop(write);
    write.left.fire();
  }

  #stop(write: WritePlace): void {
    this.#running.get(write)?.fire();
    this.#running.delete(write);
  }

  #whenStopped({ rows, readRows, ordered }: TurnRequest): Promise<void> | undefined {
    for (const [write, stopped] of this.#running) {
      if (write.wasBlocked && readRows?.some((row) => write.rows.has(row))) return stopped.fired;
      if (ordered === "read" && !write.delaysReads && !write.wasBlocked) continue;
      if (rows.some((row) => write.rows.has(row))) return stopped.fired;
    }
    return undefined;
  }

  /** The write of an ordered call cannot queue later, so the call waits for the other places now. */
  #placesBefore({ rows, ordered }: TurnRequest): Set<Place> {
    const found = new Set<Place>();
    if (ordered === undefined) return found;
    for (const row of rows) {
      const call = this.#lastCalls.get(row);
      if (call !== undefined) found.add(call);
      if (ordered === "read") continue;
      for (const command of this.#commands.get(row) ?? []) found.add(command);
      for (const write of this.#writes) if (write.rows.has(row)) found.add(write);
    }
    return found;
  }

  #newPlace(): Place {
    return { number: this.#arrivals++, left: new Signal() };
  }

  #addWaiter({ rows, ordered }: TurnRequest): Place {
    const place = this.#newPlace();
    for (const row of rows) {
      if (ordered !== undefined) this.#lastCalls.set(row, place);
      else this.#commands.set(row, (this.#commands.get(row) ?? new Set<Place>()).add(place));
    }
    return place;
  }

  #removeWaiter({ rows }: TurnRequest, place: Place): void {
    for (const row of rows) {
      if (this.#lastCalls.get(row) === place) this.#lastCalls.delete(row);
      const commands = this.#commands.get(row);
      if (commands?.delete(place) === true && commands.size === 0) this.#commands.delete(row);
    }
    place.left.fire();
  }
}

async function whenAllLeft(places: ReadonlySet<Place>): Promise<void> {
  for (const { left } of places) await left.fired;
}

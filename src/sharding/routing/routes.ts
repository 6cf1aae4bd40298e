/**
 * Keeps the slot map with which this process routes commands.
 *
 * Shards refuse requests that were routed with an older version, so safety never depends on when a
 * process learns of a change. To hide these refusals from clients, all processes *hold* new
 * commands shortly before a change, while the commands in flight finish.
 */
import { HASH_SLOT_COUNT } from "../../base/crc16.ts";
import { isCronosError } from "../../base/errors.ts";
import type { CronosError } from "../../base/errors.ts";
import { notRunError } from "../../base/outcome.ts";
import type { Clock } from "../../ports/clock.ts";
import { orderedMapHashSlot } from "../../engine/layout/placement.ts";
import type { ShardPlacement } from "../../engine/layout/placement.ts";
import { awaitWithTimeout } from "../../ports/sleep.ts";
import { MoveGate } from "./move-gate.ts";

/**
 * The timeouts for commands in flight to finish, and for paused commands to get the new slot map.
 */
const DRAIN_MS_MAX = 500;
const HOLD_MS_MAX = 2_000;
/**
 * How long a request that was routed with a newer map waits for this process to receive that map.
 */
const BEHIND_MS_MAX = 10_000;

export const outdatedSlotMapMessage =
  "Slots were reassigned to other shards: nothing was done, send it again";

export class SlotRoutingTable {
  map: ShardPlacement;
  readonly gate = new MoveGate();
  #holds = 0;
  readonly #clock: Clock;
  readonly #listeners = new Set<() => void>();
  /** Commands are counted here, because most have no promise that the gate could track. */
  #inFlight = 0;
  readonly #drained: (() => void)[] = [];
  /** The latest version that has reassigned keys, or whose predecessor this process has not seen. */
  #keysMovedIn: number;
  /** The latest version that has reassigned each slot of ordered maps. */
  readonly #mapsMovedIn = new Uint32Array(HASH_SLOT_COUNT);

  constructor(map: ShardPlacement, clock: Clock) {
    this.map = map;
    this.#clock = clock;
    this.#keysMovedIn = map.version;
  }

  /** The promise that new key commands must await while they are paused for a change of the map. */
  get held(): Promise<void> | undefined {
    return this.gate.held("slots");
  }

  /** Counts a routed command as in flight. The caller must call leave() when it has finished. */
  enter(): void {
    this.#inFlight++;
  }

  readonly leave = (): void => {
    if (--this.#inFlight > 0 || this.#drained.length === 0) return;
    for (const done of this.#drained.splice(0)) done();
  };

  /**
   * Waits while commands are paused for a change of the slot map, then runs `work` and counts it as
   * in flight.
   */
  async runRouted<T>(work: () => Promise<T>): Promise<T> {
    while (this.held !== undefined) await this.held;
    this.enter();
    return work().finally(this.leave);
  }

  /**
   * Pauses new commands until the next version of the slot map. Resolves when the commands in
   * flight have finished, or after a timeout.
   */
  hold(): Promise<void> {
    const { version } = this.map;
    this.#holdUntil(this.#until(() => this.map.version > version, HOLD_MS_MAX));
    return this.#drain();
  }

  /**
   * Pauses new commands, waits (with a timeout) for the commands in flight, and then runs `change`.
   */
  whileDrained(change: () => void): Promise<void> {
    const changed = this.#drain().then(change);
    this.#holdUntil(changed);
    return changed;
  }

  #holdUntil(end: Promise<void>): void {
    this.#holds++;
    this.gate.hold("slots");
    void end.then(() => --this.#holds === 0 && this.gate.release("slots"));
  }

  async #drain(): Promise<void> {
    if (this.#inFlight === 0) return;
    await awaitWithTimeout(
      this.#clock,
      DRAIN_MS_MAX,
      new Promise<void>((done) => this.#drained.push(done)),
    );
  }

  /** Returns whether this process knows the version, and all keys still have the same owners. */
  hasSameKeys(version: number): boolean {
    return version >= this.#keysMovedIn && version <= this.map.version;
  }

  /** Works like hasSameKeys(), and also requires that the namespace's ordered map has stayed. */
  hasSameMap(version: number, namespaceId: number): boolean {
    const movedIn = this.#mapsMovedIn[orderedMapHashSlot(namespaceId)] as number;
    return this.hasSameKeys(version) && version >= movedIn;
  }

  #noteMoves(next: ShardPlacement): void {
    const { map } = this;
    if (next.version !== map.version + 1) this.#keysMovedIn = next.version;
    for (let slot = 0; slot < HASH_SLOT_COUNT; slot++) {
      if (next.ownerOf(slot) !== map.ownerOf(slot)) this.#keysMovedIn = next.version;
      if (next.maps.ownerOf(slot) !== map.maps.ownerOf(slot))
        this.#mapsMovedIn[slot] = next.version;
    }
  }

  adopt(map: ShardPlacement): void {
    if (map.version !== this.map.version) this.#noteMoves(map);
    this.map = map;
    for (const listener of this.#listeners) listener();
  }

  onChange(listener: () => void): void {
    this.#listeners.add(listener);
  }

  /**
   * Waits, with a timeout, until the map has at least this version. Returns undefined if it already
   * has.
   */
  whenVersion(version: number): Promise<void> | undefined {
    if (this.map.version >= version) return undefined;
    return this.#until(() => this.map.version >= version, BEHIND_MS_MAX);
  }

  /** Throws UNAVAILABLE unless `version` is the current version of the slot map. */
  check(version: number): void {
    if (version === this.map.version) return;
    throw outdatedSlotMapError();
  }

  #until(isSo: () => boolean, msMax: number): Promise<void> {
    return new Promise((resolve) => {
      const end = (): void => {
        timer.cancel();
        this.#listeners.delete(check);
        resolve();
      };
      const check = (): void => void (isSo() && end());
      const timer = this.#clock.after(msMax, end);
      this.#listeners.add(check);
    });
  }
}

/** Returns the error for a request that was routed with another version of the slot map. */
export function outdatedSlotMapError(): CronosError {
  return notRunError(outdatedSlotMapMessage, { isMapOutdated: true });
}

export function isOutdatedSlotMapError(error: unknown): boolean {
  return isCronosError(error) && error.details["isMapOutdated"] === true;
}

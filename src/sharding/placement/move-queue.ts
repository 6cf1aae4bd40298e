/**
 * Runs the requested moves of one kind of item, one at a time, on the meta shard. Each request is a
 * row until it has succeeded or was given up, so it survives a restart.
 *
 * A move to a given shard is tried a few times in a row. A move to the namespace's home is tried
 * for minutes, and other moves run between its attempts.
 */
import { CronosError, toCronosError } from "../../base/errors.ts";
import { encodeKeyU32, readKeyU32 } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import { queuedMovePrefix, rowsWithPrefix } from "../../engine/layout/rows.ts";
import { decodeJsonRowValue, encodeJsonRowValue } from "../../models/events/topics/rows.ts";
import { sleep } from "../../ports/sleep.ts";
import type { Transaction } from "../../shard/transaction.ts";
import { executeWithoutQuotas } from "../links/local-shard.ts";
import type { LocalShardServices } from "../links/local-shard.ts";
import type { Destination, ItemKind, ItemName } from "./placed-model.ts";

const QUEUED_MAX = 50_000;
const TRIES_MAX = { given: 5, home: 15 } as const;
const PAUSE_MS = 500;
const PAUSE_MS_MAX = 60_000;

export interface MoveRequest {
  readonly item: ItemName;
  readonly to: Destination | "home";
  /** See MoveOptions.isNeeded. */
  readonly isNeeded: boolean;
}

interface Entry {
  readonly key: Key;
  readonly request: MoveRequest;
  stored?: Promise<unknown>;
  tries: number;
  isPostponed: boolean;
  settle?: (error: unknown) => void;
}

export interface MoveQueueDependencies extends LocalShardServices {
  readonly kind: ItemKind;
  readonly attempt: (request: MoveRequest, backlog: number) => Promise<void>;
  readonly onGivenUp: (request: MoveRequest, error: CronosError) => void;
}

export class MoveQueue {
  /** Resolves when the latest request is on disk. */
  stored: Promise<unknown> = Promise.resolve();
  readonly #deps: MoveQueueDependencies;
  readonly #prefix: Key;
  readonly #entries = new Set<Entry>();
  #nextNumber = 0;
  #running: Promise<void> | undefined;

  constructor(deps: MoveQueueDependencies) {
    this.#deps = deps;
    this.#prefix = queuedMovePrefix + deps.kind;
    for (const [number, row] of rowsWithPrefix(deps.shard.tip, this.#prefix)) {
      this.#nextNumber = readKeyU32(number, 0);
      this.#entries.add(this.#entryOf(decodeJsonRowValue<MoveRequest>(row)));
    }
    if (this.#entries.size > 0) deps.clock.soon(() => this.#runNext());
  }

  get size(): number {
    return this.#entries.size;
  }

  /** An automatic move that waits for its next attempt does not count. */
  get isMoving(): boolean {
    if (this.#running !== undefined) return true;
    return [...this.#entries].some(({ isPostponed, request }) => !isPostponed || request.isNeeded);
  }

  has({ id }: ItemName): boolean {
    return [...this.#entries].some(({ request }) => request.item.id === id);
  }

  /** Returns the ids of all queued items. */
  ids(): ReadonlySet<string> {
    return new Set(Array.from(this.#entries, ({ request }) => request.item.id));
  }

  /** Resolves when the move that is running now has ended. */
  async current(): Promise<void> {
    await this.#running;
  }

  /** Resolves when the item has moved. Rejects when the move is given up or postponed. */
  add(request: MoveRequest): Promise<void> {
    if (this.#entries.size >= QUEUED_MAX) {
      const text = `${QUEUED_MAX} ${this.#deps.kind}s are already waiting to move`;
      return Promise.reject(new CronosError("OVERLOADED", text));
    }
    if (request.isNeeded) this.#cancelMovesHome(request.item);
    const entry = this.#entryOf(request);
    this.stored = executeWithoutQuotas(this.#deps.shard, (tx) => this.#store(tx, entry));
    // A failure concerns only this request.
    entry.stored = this.stored.catch(() => (this.stored = Promise.resolve()));
    return new Promise((resolve, reject) => {
      entry.settle = (error) => (error === undefined ? resolve() : reject(error));
      this.#entries.add(entry);
      this.#runNext();
    });
  }

  #entryOf({ item: { kind, namespaceId, name, id }, to, isNeeded }: MoveRequest): Entry {
    const request = { item: { kind, namespaceId, name, id }, to, isNeeded };
    const key = this.#prefix + encodeKeyU32(this.#nextNumber++);
    return { key, request, tries: 0, isPostponed: false };
  }

  #store(tx: Transaction, { key, request }: Entry): void {
    // A leader of an earlier release would leave the row behind, to be run much later.
    if (!this.#deps.links.supports("homeShards")) return;
    tx.useReserve();
    tx.put(key, encodeJsonRowValue(request));
  }

  /** A postponed move must not undo a later one. */
  #cancelMovesHome({ id }: ItemName): void {
    for (const entry of this.#entries) {
      if (entry.request.item.id === id && entry.request.to === "home") void this.#end(entry);
    }
  }

  #runNext(): void {
    if (this.#running !== undefined) return;
    for (const entry of this.#entries) {
      if (entry.isPostponed) continue;
      // The caller may be in the middle of a commit.
      const run = Promise.resolve().then(() => this.#run(entry));
      this.#running = run.finally(() => {
        this.#running = undefined;
        this.#runNext();
      });
      return;
    }
  }

  async #run(entry: Entry): Promise<void> {
    const { attempt, links } = this.#deps;
    try {
      if (links.isClosed) throw new CronosError("UNAVAILABLE", "Shard 0 is stopping");
      await attempt(entry.request, this.#entries.size);
    } catch (error) {
      return this.#afterFailure(entry, toCronosError(error));
    }
    return this.#end(entry);
  }

  async #afterFailure(entry: Entry, error: CronosError): Promise<void> {
    const { clock, links, onGivenUp } = this.#deps;
    const goesHome = entry.request.to === "home";
    const mayPass = error.code === "UNAVAILABLE" || (goesHome && error.code === "TIMEOUT");
    if (links.isClosed) return this.#end(entry, error);
    if (!mayPass || ++entry.tries === TRIES_MAX[goesHome ? "home" : "given"]) {
      onGivenUp(entry.request, error);
      return this.#end(entry, error);
    }
    if (!goesHome) return sleep(clock, PAUSE_MS);
    entry.isPostponed = true;
    clock.after(Math.min(PAUSE_MS * 2 ** (entry.tries - 1), PAUSE_MS_MAX), () => {
      entry.isPostponed = false;
      this.#runNext();
    });
    return entry.settle?.(error);
  }

  async #end(entry: Entry, error?: CronosError): Promise<void> {
    const { shard, links, tasks } = this.#deps;
    const remove = () =>
      executeWithoutQuotas(shard, (tx) => {
        tx.useReserve();
        if (tx.get(entry.key) !== undefined) tx.delete(entry.key);
      });
    this.#entries.delete(entry);
    await entry.stored;
    // A shard that is closing keeps the row for its next start.
    if (!links.isClosed)
      await remove().catch(() => void tasks.retryUntilDone("Ending a move", remove));
    entry.settle?.(error);
  }
}

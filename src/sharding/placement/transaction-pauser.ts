/**
 * Lets a move run between the interactive transactions of a namespace, which it would otherwise
 * abort: many applications do not retry. During a *pause*, all processes delay new transactions,
 * and wait for the open ones to end.
 *
 * Safety does not depend on this. A transaction that the pause misses gets a conflict.
 */
import type { ShardRpcClient } from "../../cluster/shard-link-manager.ts";
import { META_SHARD } from "../../cluster/slot-map.ts";
import type { Timer } from "../../ports/clock.ts";
import { awaitWithTimeout, sleep } from "../../ports/sleep.ts";
import type { LocalShardServices } from "../links/local-shard.ts";

/** How long a pause waits for open transactions. */
const DRAIN_MS_MAX = 1_000;
/** A process ends a pause by itself after this time, in case the move is stuck. */
const PAUSE_MS_MAX = 5_000;
const POLL_MS = 2;
const UNSWEPT_MIN = 16;

/** The path of a namespace, or undefined for all namespaces. */
type Scope = string | undefined;

interface Calls {
  /** Returns whether the open transactions have ended in time. */
  pause(id: number, paths: readonly string[]): boolean;
  resume(id: number): void;
}

interface Pause {
  readonly id: number;
  readonly paths: ReadonlySet<string>;
  readonly timer: Timer;
}

type Dependencies = Pick<LocalShardServices, "links" | "clock" | "gate">;

export class TransactionPauser {
  readonly #deps: Dependencies;
  readonly #service: ShardRpcClient<Calls>;
  readonly #pauses = new Map<number, Pause>();
  /** The latest transaction of each client. Those that have ended are removed in batches. */
  readonly #tracked = new Map<object, { readonly scope: Scope; readonly isOpen: () => boolean }>();
  #sweepAt = UNSWEPT_MIN;
  #lastId = 0;

  constructor(deps: Dependencies) {
    this.#deps = deps;
    this.#service = deps.links.offer<Calls>("transaction pauses", {
      pause: (_from, id, paths) => this.#pauseHere(id, new Set(paths)),
      resume: (_from, id) => this.#resume(id),
    });
    deps.links.onDown((other) => {
      if (other === META_SHARD) for (const id of this.#pauses.keys()) this.#resume(id);
    });
  }

  isPaused(scope: Scope): boolean {
    return this.#pauseOf(scope) !== undefined;
  }

  /** Calls `begin` when the scope is not paused, and tracks the client's transaction from then on. */
  async admit(
    client: { readonly isOpen: boolean; readonly failure: unknown },
    scope: Scope,
    begin: () => Promise<void>,
  ): Promise<void> {
    for (let pause = this.#pauseOf(scope); pause !== undefined; pause = this.#pauseOf(scope)) {
      await this.#deps.gate.held("transactions", pause.id);
    }
    let isBeginning = true;
    this.track(client, scope, () => isBeginning || (client.isOpen && client.failure === undefined));
    try {
      await begin();
    } finally {
      isBeginning = false;
    }
  }

  /** Makes pauses wait for a transaction that begins in this tick. */
  track(client: object, scope: Scope, isOpen: () => boolean): void {
    if (this.#tracked.size >= this.#sweepAt) this.#sweep();
    this.#tracked.set(client, { scope, isOpen });
  }

  /**
   * Pauses the namespaces in all processes, and returns the function that ends the pause. Returns
   * undefined if transactions stay open. Runs on the meta shard.
   */
  async pause(paths: readonly string[]): Promise<(() => void) | undefined> {
    const { links, clock } = this.#deps;
    if (!links.supports("homeShards")) return undefined;
    const id = ++this.#lastId;
    const shards = [links.own, ...links.others];
    const resume = (): void => {
      for (const shard of shards) this.#service.notify(shard, "resume", id);
    };
    const replies = Promise.all(
      shards.map((shard) => this.#service.call(shard, "pause", id, paths).catch(() => false)),
    );
    const drained = await awaitWithTimeout(clock, DRAIN_MS_MAX, replies);
    return drained?.every(Boolean) === true ? resume : void resume();
  }

  async #pauseHere(id: number, paths: ReadonlySet<string>): Promise<boolean> {
    const { clock } = this.#deps;
    const timer = clock.after(PAUSE_MS_MAX, () => this.#resume(id));
    const pause = { id, paths, timer };
    this.#deps.gate.hold("transactions", id);
    this.#pauses.set(id, pause);
    for (; this.#pauses.get(id) === pause; await sleep(clock, POLL_MS)) {
      this.#sweep();
      if (![...this.#tracked.values()].some((open) => covers(pause, open.scope))) return true;
    }
    return false;
  }

  #resume(id: number): void {
    const pause = this.#pauses.get(id);
    if (pause === undefined) return;
    pause.timer.cancel();
    this.#deps.gate.release("transactions", id);
    this.#pauses.delete(id);
  }

  #pauseOf(scope: Scope): Pause | undefined {
    if (this.#pauses.size === 0) return undefined;
    return [...this.#pauses.values()].find((pause) => covers(pause, scope));
  }

  #sweep(): void {
    for (const [client, { isOpen }] of this.#tracked) if (!isOpen()) this.#tracked.delete(client);
    this.#sweepAt = UNSWEPT_MIN + 2 * this.#tracked.size;
  }
}

function covers({ paths }: Pause, scope: Scope): boolean {
  return scope === undefined || paths.has(scope);
}

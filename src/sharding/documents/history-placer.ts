/**
 * Keeps the change history of each watched namespace at the namespace's home. It runs on the meta
 * shard, stores each move in the placements, and continues it after a restart.
 */
import { tryOrUndefined } from "../../base/or-undefined.ts";
import { notRunError } from "../../base/outcome.ts";
import type { ShardRpcClient } from "../../cluster/shard-link-manager.ts";
import { META_SHARD } from "../../cluster/slot-map.ts";
import { namespaceOfScope } from "../../models/documents/change-scope.ts";
import { eraseCopiedChanges } from "../../models/documents/history-copy.ts";
import { putHistoryHead, sharedLogHead } from "../../models/documents/namespace-histories.ts";
import type { HistoryPlacement } from "../../models/documents/namespace-histories.ts";
import { nextUpkeepSlice } from "../../ports/scheduler.ts";
import type { Transaction } from "../../shard/transaction.ts";
import { executeWithoutQuotas } from "../links/local-shard.ts";
import type { PlacementServices } from "../placement/placement-services.ts";
import type { BucketShardDependencies } from "./bucket-shard-server.ts";
import type { ChangeHistoryStarter } from "./change-history-starter.ts";
import type { HistoryCopyCalls } from "./history-copier.ts";

/** Changes of the catalog often come in bursts, which one check covers. */
const CHECK_DELAY_MS = 250;
const moving = "Moving change histories";

type Host = BucketShardDependencies &
  PlacementServices & {
    readonly starter: ChangeHistoryStarter;
    readonly historyCopies: ShardRpcClient<HistoryCopyCalls>;
  };

export class HistoryPlacer {
  readonly #host: Host;
  #lastRound: Promise<unknown> = Promise.resolve();
  #isCheckWanted = false;
  #isChecking = false;
  #isEnabled = false;

  constructor(host: Host) {
    this.#host = host;
    host.routes.onChange(this.checkSoon);
    host.links.onUp(this.checkSoon);
  }

  /**
   * Lets histories leave the shared log. The operator has to ask for this, because programs may rely
   * on one order of all namespaces' changes. Histories that have left follow their homes regardless.
   */
  enable(): void {
    this.#isEnabled = true;
    this.checkSoon();
  }

  /** Called when a home, a bucket's shard or the watched scopes may have changed. */
  readonly checkSoon = (): void => {
    const { clock, tasks, parts } = this.#host;
    if (!parts.changes.hasWatchedScopes && parts.changes.histories.isEmpty) return;
    this.#isCheckWanted = true;
    if (this.#isChecking) return;
    this.#isChecking = true;
    const check = async (): Promise<void> => {
      this.#isCheckWanted = false;
      await tasks.retryUntilDone(moving, () => this.#placeAll());
      this.#isChecking = false;
      if (this.#isCheckWanted) this.checkSoon();
    };
    clock.after(CHECK_DELAY_MS, () => void check());
  };

  /** Takes all histories and waiting changes off the shards that are being drained. */
  async evacuate(): Promise<void> {
    const { routes, owners, historyCopies, parts } = this.#host;
    const drained = routes.map.shards.filter((shard) => !owners().includes(shard));
    if (drained.length === 0 || parts.changes.histories.isEmpty) return;
    await this.#placeAll();
    // The meta shard may be the only one left, and then runs no senders.
    for (const shard of [...drained, META_SHARD]) await historyCopies.call(shard, "flush");
  }

  /** Moves run one at a time, because the writes that wait for one could delay another's fence. */
  #placeAll(): Promise<void> {
    const round = this.#lastRound.then(async () => {
      const { changes } = this.#host.parts;
      const placed = changes.histories.all.map(({ namespace }) => namespace);
      const errors: unknown[] = [];
      for (const namespace of new Set([...placed, ...changes.watchedScopes.map(namespaceOfScope)]))
        await this.#place(namespace).catch((error: unknown) => errors.push(error));
      if (errors.length > 0) throw errors[0];
    });
    this.#lastRound = round.catch(() => {});
    return round;
  }

  async #place(namespace: string): Promise<void> {
    const { shard, parts } = this.#host;
    for (;;) {
      const placement = parts.changes.histories.of(namespace);
      if (placement?.to !== undefined) await this.#finish(placement, placement.to);
      else if (this.#targetOf(namespace) === undefined) return;
      else await executeWithoutQuotas(shard, (tx) => this.#begin(tx, namespace));
    }
  }

  /** Returns the shard to which the namespace's history should move, if any. */
  #targetOf(namespace: string): number | undefined {
    const { parts, links, itemPlacer, loadBalancer, owners } = this.#host;
    const placement = parts.changes.histories.of(namespace);
    // While all namespaces are watched, the shared log needs every change anyway.
    const mayLeave = links.supports("homeHistories") && !parts.changes.retainedHistory("");
    if (placement === undefined && !(this.#isEnabled && mayLeave)) return undefined;
    const { shard = META_SHARD } = placement ?? {};
    const id = this.#idOf(namespace);
    const isDrained = (each: number): boolean => each !== META_SHARD && !owners().includes(each);
    if (isDrained(shard)) return id === undefined ? META_SHARD : itemPlacer.shardForNew(id);
    const home = id === undefined ? shard : loadBalancer.homeOf(id);
    if (home === shard || isDrained(home)) return undefined;
    // A history does not precede its buckets, which an upgrade or an operator may keep elsewhere.
    return this.#shardsOf(namespace).includes(home) ? home : undefined;
  }

  #begin(tx: Transaction, namespace: string): void {
    const { parts, links, starter } = this.#host;
    const to = this.#targetOf(namespace);
    if (to === undefined) return;
    const placement = parts.changes.histories.of(namespace);
    const needed = [to, ...(placement ? [placement.shard] : this.#shardsOf(namespace))];
    if (needed.some((each) => !links.linkToken(each)) || starter.isStarting(namespace))
      throw notRunError(`The change history of namespace ${namespace} cannot move yet`);
    if (placement !== undefined) return this.#store(tx, { ...placement, to });
    const id = parts.buckets.catalog.allocateId(tx);
    putHistoryHead(tx, id, sharedLogHead);
    this.#store(tx, { id, namespace, shard: META_SHARD, to, isShared: true });
  }

  async #finish(move: HistoryPlacement, to: number): Promise<void> {
    const { shard, clock, historyCopies } = this.#host;
    const { id, namespace, isShared } = move;
    await shard.tipDurable();
    for (const each of isShared ? this.#shardsOf(namespace) : [])
      await historyCopies.call(each, "flush", move);
    await historyCopies.call(to, "adopt", move);
    // The originals would count towards the namespace's quota for another day.
    for (let next = isShared ? 0 : undefined; next !== undefined;) {
      const from: number = next;
      await nextUpkeepSlice(clock, moving);
      next = await executeWithoutQuotas(shard, (tx) => eraseCopiedChanges(tx, move, from));
    }
    await executeWithoutQuotas(shard, (tx) => this.#store(tx, { id, namespace, shard: to }));
  }

  #store(tx: Transaction, placement: HistoryPlacement): void {
    const { changes } = this.#host.parts;
    const others = changes.histories.all.filter(({ id }) => id !== placement.id);
    changes.placeHistories(tx, [...others, placement], META_SHARD);
  }

  #shardsOf(namespace: string): number[] {
    const id = this.#idOf(namespace);
    return id === undefined ? [] : [...this.#host.documentShardsOf(id)];
  }

  #idOf(namespace: string): number | undefined {
    const { namespaces, shard } = this.#host;
    return tryOrUndefined(() => namespaces.find(shard.tip, namespace).id);
  }
}

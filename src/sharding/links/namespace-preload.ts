/**
 * Transfers a large namespace tree before a link to the meta shard comes up (link-preparation.ts).
 *
 *   1. The meta shard sends its rows in parts, and then those that have changed meanwhile. Together
 *      they are the tree of one moment.
 *   2. The shard compares them with its own rows in slices.
 *   3. If many differ, it stages them in slices, and stores them in one operation. It then refuses
 *      clients until step 4, because its users' rules refer to the paths of the old tree.
 *   4. The link comes up. Its first message has the changes since step 1, which the shard stores in
 *      one step, together with the differences that step 3 has left.
 *
 * So the shard only ever has trees that the meta shard has had, also after a crash, and its tree is
 * current before it serves any other message of the link.
 */
import { assert } from "../../base/assert.ts";
import type { Key } from "../../base/key.ts";
import { forEachInSteps } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import type { PreparingLink } from "../../cluster/link-preparation.ts";
import { namespaceIdTable } from "../../models/namespaces/paths-by-id.ts";
import { runInSlices } from "../../ports/run-slice.ts";
import { STAGED_WRITES_MIN } from "../../shard/staged-commits.ts";
import { stageWrites } from "../../shard/staged-writes.ts";
import type { StagedWrites } from "../../shard/staged-writes.ts";
import type { Transaction } from "../../shard/transaction.ts";
import { WriteOverlay } from "../../shard/write-overlay.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { withoutQuotas } from "./local-shard.ts";
import type { LocalShardDependencies } from "./local-shard.ts";
import { namespacePrefixes, rowsIn } from "./meta-rows.ts";
import type { MetaRowChange } from "./meta-rows.ts";
import type { SentMetaRows } from "./sent-meta-rows.ts";

/** The number of rows in one message. A smaller tree needs no preload. */
export const PART_NAMESPACES_MAX = 2_000;

type Changes = Map<Key, Uint8Array | undefined>;

/** What a shard needs to check that its directory belongs to the sender's database. */
export interface PreloadSource {
  readonly database: string;
  readonly slotMap: Uint8Array | undefined;
}

export interface PreloadPart {
  readonly rows: readonly MetaRowChange[];
  readonly isFirst: boolean;
  /** Only the last part has this. */
  readonly source?: PreloadSource;
}

export interface PreloadSender {
  readonly sent: SentMetaRows;
  source(): PreloadSource;
  /** Must bring the link up, and send `changes` as its first message about namespaces. */
  finish(changes: readonly MetaRowChange[]): void;
}

export async function sendNamespaces(link: PreparingLink, sender: PreloadSender): Promise<void> {
  const changes: Changes = new Map();
  const stopCollecting = sender.sent.collect(changes);
  let isFirst = true;
  const send = async (part: Omit<PreloadPart, "isFirst">): Promise<void> => {
    await link.call({ ...part, isFirst } satisfies PreloadPart);
    isFirst = false;
  };
  try {
    let rows: MetaRowChange[] = [];
    for (const row of sender.sent.namespaces) {
      if (rows.push(row) < PART_NAMESPACES_MAX) continue;
      await send({ rows });
      rows = [];
    }
    const last = [...rows, ...changes];
    changes.clear();
    await send({ rows: last, source: sender.source() });
    sender.finish([...changes]);
  } finally {
    stopCollecting();
  }
}

interface Dependencies extends Pick<LocalShardDependencies, "shard" | "clock" | "namespaces"> {
  /** Called in the step that stores a tree before the link is up. */
  readonly onStored: () => void;
}

/** The receiving side of one preload. */
export class NamespacePreload {
  readonly #deps: Dependencies;
  /** The received rows. After the comparison, only those that differ from the stored ones. */
  #rows: Changes = new Map();
  #state: "receiving" | "compared" | "cancelled" = "receiving";

  constructor(deps: Dependencies) {
    this.#deps = deps;
  }

  /** The changes that make the stored tree equal to the received one, if they are known. */
  get differences(): Iterable<MetaRowChange> | undefined {
    return this.#state === "compared" ? this.#rows : undefined;
  }

  /** Must be called when something else changes the stored tree. */
  cancel(): void {
    this.#state = "cancelled";
  }

  add(rows: readonly MetaRowChange[]): void {
    for (const [key, value] of rows) this.#rows.set(key, value);
  }

  /** Compares the complete tree, and stores it if that would be too long for one step. */
  async finish(): Promise<void> {
    const { shard, clock } = this.#deps;
    const snapshot = shard.tipSnapshot();
    try {
      await runInSlices(this.#compare(snapshot), clock);
    } finally {
      snapshot.release();
    }
    if (this.#state === "cancelled") return;
    this.#state = "compared";
    if (this.#rows.size >= STAGED_WRITES_MIN) await this.#store();
  }

  *#compare(stored: ReadView): Steps<void> {
    const rows = this.#rows;
    yield* forEachInSteps(rowsIn(stored, namespacePrefixes), ([key, value]) => {
      const wanted = rows.get(key);
      if (wanted === undefined) rows.set(key, undefined);
      else if (Buffer.compare(wanted, value) === 0) rows.delete(key);
      return key.length;
    });
  }

  async #store(): Promise<void> {
    const { shard, clock, namespaces } = this.#deps;
    const staged = await runInSlices(this.#stage(), clock);
    await shard.stager.whenStackable();
    if (this.#state === "cancelled") return;
    const apply = (tx: Transaction): void => {
      assert(tx.applyStaged !== undefined, "An operation can apply staged writes");
      tx.useReserve();
      tx.applyStaged(staged);
    };
    try {
      withoutQuotas(shard, () => shard.run(apply));
    } catch {
      // The differences remain. Step 4 divides them if they are too large, or reports the failure.
      return;
    }
    this.#rows = new Map();
    this.#deps.onStored();
    namespaces.reload();
    await shard.idIndexes.of(namespaceIdTable).load();
  }

  *#stage(): Steps<StagedWrites> {
    const list = new WriteOverlay({ isBelowFixed: true });
    yield* forEachInSteps(this.#rows, ([key, value]) => {
      if (value === undefined) list.delete(key);
      else list.put(key, value);
      return key.length;
    });
    return yield* stageWrites(list);
  }
}

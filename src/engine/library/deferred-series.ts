/**
 * Writes points in an interactive transaction. Their lines are parsed and stored at commit, or are
 * drafted just before it if they are many. Small writes to a database are joined, because each body
 * costs as much as dozens of points.
 */
import { must } from "../../base/assert.ts";
import { isCronosError } from "../../base/errors.ts";
import type { LineIngestInput } from "../../models/series/lines/line-ingest-input.ts";
import { asciiCodes, endOfLine } from "../../models/series/lines/line-scan.ts";
import { normalizeEncodingAndNewlines } from "../../models/series/lines/normalize-lines.ts";
import type { WriteReport } from "../../models/series/lines/write-report.ts";
import type { CommitPreparation } from "../../shard/commit-preparation.ts";
import type { InteractiveTransaction } from "../../shard/interactive.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { Session } from "../sessions/session.ts";
import type { DraftedWrites } from "../series/results/drafted-writes.ts";
import type {
  PreparedLineWrite,
  SeriesWriteService,
  LineWriteRequest,
} from "../series/results/write-service.ts";
import { joinRequests } from "../series/results/write-service.ts";
import { throwIfNotAllStored } from "../series/statements/series-api.ts";
import { isPauseUnsafe } from "./protected-attempt.ts";

/** The approximate memory overhead of a queued write, excluding its lines. */
const WRITE_BYTES = 256;
const JOINED_BODY_BYTES_MAX = 16 * 1024;
const GROUP_BODIES_MAX = 500;
/** Fewer bytes are stored within about 25 ms, even if each line begins a series. */
const DRAFTED_BYTES_MIN = 128 * 1024;
/** endOfLine() ignores a backslash in the last two bytes. */
const padding = Buffer.from("\n\n\n");

interface WriteGroup {
  readonly options: string;
  readonly bodies: Buffer[];
  readonly write: PreparedLineWrite;
}

interface Dependencies {
  readonly series: SeriesWriteService;
  readonly beforeDraft: (() => void) | undefined;
}

const byTransaction = new WeakMap<Transaction, DeferredSeries>();

export function writeSeriesAtCommit(
  session: Session,
  deps: Dependencies,
  request: LineWriteRequest,
): void {
  const transaction = must(session.transaction);
  let deferred = byTransaction.get(transaction);
  if (deferred === undefined)
    byTransaction.set(transaction, (deferred = new DeferredSeries(transaction, deps)));
  deferred.add(request);
}

/** It must be called before the commit. */
export function hasDeferredSeries(transaction: Transaction): boolean {
  return byTransaction.has(transaction);
}

class DeferredSeries implements CommitPreparation {
  readonly mayHoldLocks = true;
  readonly keepsPriority = true;
  readonly #transaction: InteractiveTransaction;
  readonly #deps: Dependencies;
  readonly #groups: WriteGroup[] = [];
  /** Only a database's newest group may grow, because the order of its writes matters. */
  readonly #open = new Map<string, WriteGroup>();
  #bytes = 0;
  #draft: DraftedWrites | undefined;
  #isDraftApplied = false;
  /** The last source of the draft, which is the only one that can have a rejected line. */
  #last:
    | { readonly group: WriteGroup; readonly report: WriteReport; readonly isJoined: boolean }
    | undefined;

  constructor(transaction: InteractiveTransaction, deps: Dependencies) {
    this.#transaction = transaction;
    this.#deps = deps;
  }

  add(request: LineWriteRequest): void {
    const transaction = this.#transaction;
    const open = this.#open;
    const { database, lines, ...rest } = request;
    const write = this.#deps.series.prepare(request);
    const body = normalizeEncodingAndNewlines(lines);
    const options = JSON.stringify(rest);
    const mayJoin = body.length <= JOINED_BODY_BYTES_MAX && endsOutsideOfLine(body);
    const last = mayJoin ? open.get(database) : undefined;
    const group: WriteGroup = last?.options === options ? last : { options, bodies: [], write };
    // Each write has a callback, which counts toward the transaction's size.
    const atCommit = group === last ? () => {} : (tx: Transaction) => this.#apply(tx, group);
    transaction.atCommit(atCommit, WRITE_BYTES + lines.length);
    if (group !== last && this.#groups.push(group) === 1) transaction.prepareCommit(this);
    if (group.bodies.push(body) < GROUP_BODIES_MAX && mayJoin) open.set(database, group);
    else open.delete(database);
    this.#bytes += body.length;
    transaction.onUndone(() => {
      this.#bytes -= body.length;
      if (group !== last) this.#groups.pop();
      group.bodies.pop();
      open.delete(database);
    });
  }

  get isNeeded(): boolean {
    if (isPauseUnsafe(this.#transaction)) return false;
    return this.#bytes + this.#groups.length * WRITE_BYTES >= DRAFTED_BYTES_MIN;
  }

  async prepare(): Promise<void> {
    this.#deps.beforeDraft?.();
    const draft = (this.#draft = this.#deps.series.newDraft());
    await draft.build(() => this.#sources(true), this.#transaction);
    await this.#findRejectedCall(draft);
  }

  refresh(): Promise<void> | undefined {
    const draft = this.#draft;
    if (draft?.isOutdated !== true) return undefined;
    this.#deps.beforeDraft?.();
    const refreshed = draft.refresh(() => this.#sources(true), this.#transaction);
    return refreshed.then(() => this.#findRejectedCall(draft));
  }

  /** The message and the counts must be those of the first call that is rejected. */
  async #findRejectedCall(draft: DraftedWrites): Promise<void> {
    if (draft.hasRejectedLine && this.#last?.isJoined === true)
      await draft.build(() => this.#sources(false), this.#transaction);
  }

  release(): void {
    this.#draft?.release();
    byTransaction.delete(this.#transaction);
  }

  /** The draft has the points of all groups. No other write of a transaction depends on them. */
  #apply(tx: Transaction, group: WriteGroup): void {
    if (group === this.#groups[0]) {
      this.#draft?.restartIfOutdated(this.#transaction);
      this.#isDraftApplied = this.#draft?.applyTo(tx) === true;
    }
    if (!this.#isDraftApplied) writeGroup(tx, group);
    else if (group === this.#last?.group) throwIfNotAllStored(this.#last.report);
  }

  *#sources(mayJoin: boolean): Iterable<LineIngestInput> {
    for (const group of this.#groups) {
      const isJoined = mayJoin && group.bodies.length > 1;
      const bodies = isJoined
        ? [joinRequests(group.bodies)]
        : group.bodies.map((lines) => ({ lines }));
      for (const body of bodies) {
        const source = group.write.sourceOf(body);
        this.#last = { group, report: source.report, isJoined };
        yield source;
      }
    }
  }
}

/** Returns false if an open quote or a backslash would make the next body a part of the last line. */
function endsOutsideOfLine(body: Buffer): boolean {
  if (!body.includes(asciiCodes.quote) && !body.includes(asciiCodes.backslash)) return true;
  const padded = Buffer.concat([body, padding]);
  let end = -1;
  while (end < body.length) end = endOfLine(padded, end + 1, padded.length);
  return end === body.length;
}

function writeGroup(tx: Transaction, { bodies, write }: WriteGroup): void {
  if (bodies.length > 1) {
    try {
      return tx.savepoint(() => throwIfNotAllStored(write.writeIn(tx, joinRequests(bodies))));
    } catch (error) {
      // The message and the counts must be those of the first call that is rejected.
      if (!isCronosError(error, "INVALID_ARGUMENT")) throw error;
    }
  }
  for (const lines of bodies) throwIfNotAllStored(write.writeIn(tx, { lines }));
}

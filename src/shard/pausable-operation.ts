/**
 * An operation that can pause between its steps. Its rows stay in its own buffer. Its changes in
 * memory are undone for each pause and redone afterwards, so others see nothing of it until a
 * regular operation adopts it. sliced-operations.ts runs it.
 *
 * Invariant: it is resumed or adopted only if its footprint is unchanged. A paused operation is
 * discarded by dropping it.
 */
import { isCronosError } from "../base/errors.ts";
import type { CronosError } from "../base/errors.ts";
import type { ShardTimeMs } from "../base/ids.ts";
import type { Key } from "../base/key.ts";
import { getOrCreate } from "../base/maps.ts";
import { wrapEachStep } from "../base/steps.ts";
import type { Steps } from "../base/steps.ts";
import { MutationArena } from "../log/mutation-arena.ts";
import type { ReadView } from "../store/base-tree.ts";
import type { OperationFootprint } from "./operation-footprint.ts";
import { isInternalError, OperationTransaction } from "./operation.ts";
import { STAGED_WRITES_MIN } from "./staged-commits.ts";
import type { CommitStager } from "./staged-commits.ts";
import { stageWrites } from "./staged-writes.ts";
import type { StagedWrites } from "./staged-writes.ts";
import { WriteOverlay } from "./write-overlay.ts";

type Hook = () => void;

type CallOutcome<T> = { readonly result: T } | { readonly failure: CronosError | undefined };

const cannotPause = new Error("The call must run in a regular operation");

export class PausableOperation extends OperationTransaction {
  readonly #footprint: OperationFootprint;
  readonly #undos: Hook[] = [];
  readonly #redos: (Hook | undefined)[] = [];
  /** The first undo and all redos of each subject. They are not in the lists above. */
  readonly #subjects = new Map<object, { readonly undo: Hook; readonly redos: Hook[] }>();
  readonly #conditions: (() => boolean)[] = [];
  readonly #writes = new WriteOverlay();
  #staged: StagedWrites | undefined;
  #applied: readonly Hook[] = [];
  #durable: readonly Hook[] = [];
  #changesWithoutRedo = 0;
  #reserveBytes = 0;

  constructor(
    { tip, bytesMax }: { readonly tip: ReadView; readonly bytesMax: number },
    footprint: OperationFootprint,
    now: ShardTimeMs,
  ) {
    super(footprint.recording(tip), bytesMax, () => {
      throw cannotPause;
    });
    this.#footprint = footprint;
    this.begin(new MutationArena(), now);
  }

  get areConditionsMet(): boolean {
    return this.#conditions.every((isMet) => isMet());
  }

  resume(): void {
    for (const redo of this.#redos) redo?.();
    for (const { redos } of this.#subjects.values()) redos.at(-1)?.();
  }

  pause(): void {
    for (const { undo } of this.#subjects.values()) undo();
    for (let at = this.#undos.length - 1; at >= 0; at--) (this.#undos[at] as Hook)();
  }

  /** Undoes the call if it fails, or if it makes a change that cannot be redone, which is no failure. */
  *tryCall<T>(call: Steps<T>): Steps<CallOutcome<T>> {
    const rollBack = this.mark();
    try {
      return { result: yield* wrapEachStep(call, (step) => this.#checked(step)) };
    } catch (error) {
      if (error !== cannotPause && (!isCronosError(error) || isInternalError(error))) throw error;
      rollBack();
      return { failure: isCronosError(error) ? error : undefined };
    }
  }

  #checked<T>(step: () => T): T {
    const result = step();
    this.checkEnd();
    if (this.#changesWithoutRedo > 0) throw cannotPause;
    return result;
  }

  /** Prepares adoptIn(), after the last call. */
  async seal(stager: CommitStager): Promise<void> {
    this.#applied = this.takeAppliedHooks();
    this.#durable = this.takeDurableHooks();
    this.peek(this.#writes);
    if (this.#writes.size < STAGED_WRITES_MIN) return;
    this.#staged = await stager.run(stageWrites(this.#writes), async (staged) => staged);
  }

  /** Makes all effects a part of `tx`. If that is undone, this operation is paused again. */
  adoptIn(tx: OperationTransaction): void {
    if (this.#staged === undefined || tx.staged !== undefined) this.#writes.replayInto(tx);
    else tx.applyStaged(this.#staged);
    tx.useReserve(this.#reserveBytes);
    if (this.consumedBytes !== undefined) tx.consume(this.consumedBytes);
    this.resume();
    tx.onUndone(() => this.pause());
    for (const hook of this.#applied) tx.onApplied(hook);
    for (const hook of this.#durable) tx.onDurable(hook);
  }

  override onUndone(undo: Hook, redo?: Hook, subject?: object): void {
    if (subject !== undefined && redo !== undefined) return this.#onChangeOf(subject, undo, redo);
    this.#undos.push(undo);
    this.#redos.push(redo);
    if (redo === undefined) this.#changesWithoutRedo++;
    super.onUndone(this.#undoLast);
  }

  #onChangeOf(subject: object, undo: Hook, redo: Hook): void {
    const { redos } = getOrCreate(this.#subjects, subject, () => ({ undo, redos: [] }));
    redos.push(redo);
    super.onUndone(() => {
      redos.pop();
      if (redos.length === 0) this.#subjects.delete(subject);
      undo();
    });
  }

  readonly #undoLast = (): void => {
    if (this.#redos.pop() === undefined) this.#changesWithoutRedo--;
    this.#undos.pop()?.();
  };

  dependOnRows(keys: Iterable<Key>): void {
    for (const key of keys) this.#footprint.addRow(key);
  }

  dependOn(condition: () => boolean): void {
    if (condition !== this.#conditions.at(-1)) this.#conditions.push(condition);
  }

  override useReserve(bytes = Number.POSITIVE_INFINITY): void {
    super.useReserve(bytes);
    this.#reserveBytes += bytes;
  }

  override put(key: Key, value: Uint8Array): void {
    this.#footprint.addRow(key);
    super.put(key, value);
  }

  override reserve(key: Key, length: number): Buffer {
    this.#footprint.addRow(key);
    return super.reserve(key, length);
  }

  override delete(key: Key): void {
    this.#footprint.addRow(key);
    super.delete(key);
  }

  override deleteRange(start: Key, end: Key | undefined): void {
    this.#footprint.addRange(start, end);
    super.deleteRange(start, end);
  }
}

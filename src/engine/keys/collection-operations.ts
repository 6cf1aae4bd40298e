/**
 * Implements lists, sets and sorted sets inside a transaction. Outside a transaction, key-waits.ts
 * adds blocking to take() and wait().
 */
import { addListForm } from "../../base/argument-lists.ts";
import type { KeyOperationContext } from "../../models/keys/keys.ts";
import {
  getElement,
  listLength,
  popElements,
  pushElements,
  setElement,
  trimList,
} from "../../models/keys/lists/lists.ts";
import { addToSet, readSet, removeFromSet } from "../../models/keys/sets/sets.ts";
import {
  addToSortedSet,
  readSortedSet,
  removeFromSortedSet,
} from "../../models/keys/sorted/sorted-sets.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type {
  ListScope,
  ScoreBounds,
  SetPageOptions,
  SetScope,
  SortedAddOptions,
  SortedEntry,
  SortedRangeOptions,
  SortedScope,
} from "./collections-api.ts";
import { writeKeyAtomically, translateKeyErrors } from "./scope-errors.ts";
import { finishKeyCall } from "./stepped-call.ts";
import type { SteppedKeyCall } from "./stepped-call.ts";
import {
  callsWithMany,
  listRangeCall,
  listRemoveCall,
  memberOf,
  setMembersCall,
  sortedCountCall,
  sortedDeleteByRankCall,
  sortedDeleteByScoreCall,
  sortedPopCall,
  sortedRangeCall,
  sortedRankCall,
} from "./stepped-key-calls.ts";
import type { Bytes, Value } from "./zmap-api.ts";
import { copyBytes, toBinaryKey, valueToBytes } from "./zmap-scope.ts";

type ModelFunction<Request, Result> = (
  tx: Transaction,
  keys: KeyOperationContext,
  of: Request,
) => Result;

class CollectionOperationsBase {
  readonly #tx: Transaction;
  readonly #keys: KeyOperationContext;

  constructor(tx: Transaction, keys: KeyOperationContext) {
    this.#tx = tx;
    this.#keys = keys;
  }

  protected read<Request, T>(key: Bytes, run: ModelFunction<Request, T>, request: Request): T {
    return translateKeyErrors(key, () => run(this.#tx, this.#keys, request));
  }

  protected finish<T>(call: SteppedKeyCall<T>): T {
    return finishKeyCall(this.#tx, this.#keys, call);
  }

  protected write<Request, T>(key: Bytes, run: ModelFunction<Request, T>, request: Request): T {
    return writeKeyAtomically(this.#tx, key, () => run(this.#tx, this.#keys, request));
  }
}

export class TransactionListOperations extends CollectionOperationsBase implements ListScope {
  static {
    addListForm(this.prototype.push, function (this: TransactionListOperations, args) {
      return this.finish(callsWithMany["list.push"](args));
    });
    addListForm(this.prototype.unshift, function (this: TransactionListOperations, args) {
      return this.finish(callsWithMany["list.unshift"](args));
    });
  }

  push(key: Bytes, ...given: Value[]): number {
    const values = given.map(valueToBytes);
    return this.write(key, pushElements, { key: toBinaryKey(key), end: "right", values });
  }

  unshift(key: Bytes, ...given: Value[]): number {
    const values = given.map(valueToBytes).toReversed();
    return this.write(key, pushElements, { key: toBinaryKey(key), end: "left", values });
  }

  pop(key: Bytes): Buffer | undefined {
    return copyBytes(
      this.write(key, popElements, { key: toBinaryKey(key), end: "right", count: 1 })?.[0],
    );
  }

  shift(key: Bytes): Buffer | undefined {
    return copyBytes(
      this.write(key, popElements, { key: toBinaryKey(key), end: "left", count: 1 })?.[0],
    );
  }

  take(key: Bytes): Buffer | undefined {
    return this.shift(key);
  }

  wait(key: Bytes): boolean {
    return this.length(key) > 0;
  }

  length(key: Bytes): number {
    return this.read(key, listLength, toBinaryKey(key));
  }

  at(key: Bytes, index: number): Buffer | undefined {
    return copyBytes(this.read(key, getElement, { key: toBinaryKey(key), index }));
  }

  set(key: Bytes, index: number, value: Value): void {
    this.write(key, setElement, { key: toBinaryKey(key), index, value: valueToBytes(value) });
  }

  range(key: Bytes, start?: number, stop?: number): Buffer[] {
    return this.finish(listRangeCall(key, start, stop));
  }

  trim(key: Bytes, start: number, stop: number): void {
    this.write(key, trimList, { key: toBinaryKey(key), start, stop });
  }

  remove(key: Bytes, value: Value, count?: number): number {
    return this.finish(listRemoveCall(key, value, count));
  }
}

export class TransactionSetOperations extends CollectionOperationsBase implements SetScope {
  static {
    addListForm(this.prototype.add, function (this: TransactionSetOperations, args) {
      return this.finish(callsWithMany["sets.add"](args));
    });
    addListForm(this.prototype.delete, function (this: TransactionSetOperations, args) {
      return this.finish(callsWithMany["sets.delete"](args));
    });
  }

  add(key: Bytes, ...members: Value[]): number {
    return this.write(key, addToSet, { key: toBinaryKey(key), members: members.map(memberOf) });
  }

  delete(key: Bytes, ...members: Value[]): number {
    return this.write(key, removeFromSet, {
      key: toBinaryKey(key),
      members: members.map(memberOf),
    });
  }

  has(key: Bytes, member: Value): boolean {
    return this.read(key, readSet, toBinaryKey(key))?.has(memberOf(member)) ?? false;
  }

  size(key: Bytes): number {
    return this.read(key, readSet, toBinaryKey(key))?.size ?? 0;
  }

  members(key: Bytes, options?: SetPageOptions): Buffer[] {
    return this.finish(setMembersCall(key, options));
  }
}

export class TransactionSortedSetOperations
  extends CollectionOperationsBase
  implements SortedScope
{
  static {
    addListForm(this.prototype.delete, function (this: TransactionSortedSetOperations, args) {
      return this.finish(callsWithMany["sorted.delete"](args));
    });
  }

  add(key: Bytes, entry: SortedEntry<Value>, options?: SortedAddOptions): boolean {
    return this.addMany(key, [entry], options) > 0;
  }

  addMany(key: Bytes, given: readonly SortedEntry<Value>[], options: SortedAddOptions = {}) {
    const { only, onlyIf } = options;
    const entries = given.map(({ member, score }) => ({ member: memberOf(member), score }));
    return this.write(key, addToSortedSet, { key: toBinaryKey(key), entries, only, onlyIf }).added;
  }

  increment(key: Bytes, member: Value, by = 1): number {
    const entries = [{ member: memberOf(member), score: by }];
    return (
      this.write(key, addToSortedSet, { key: toBinaryKey(key), entries, increments: true }).score ??
      by
    );
  }

  score(key: Bytes, member: Value): number | undefined {
    return this.read(key, readSortedSet, toBinaryKey(key))?.scoreOf(memberOf(member));
  }

  rank(key: Bytes, given: Value, options?: { readonly reverse?: boolean }): number | undefined {
    return this.finish(sortedRankCall(key, given, options));
  }

  size(key: Bytes): number {
    return this.read(key, readSortedSet, toBinaryKey(key))?.size ?? 0;
  }

  count(key: Bytes, bounds: ScoreBounds): number {
    return this.finish(sortedCountCall(key, bounds));
  }

  range(key: Bytes, options?: SortedRangeOptions): SortedEntry[] {
    return this.finish(sortedRangeCall(key, options));
  }

  delete(key: Bytes, ...members: Value[]): number {
    return this.write(key, removeFromSortedSet, {
      key: toBinaryKey(key),
      members: members.map(memberOf),
    });
  }

  deleteByScore(key: Bytes, bounds: ScoreBounds): number {
    return this.finish(sortedDeleteByScoreCall(key, bounds));
  }

  deleteByRank(key: Bytes, min: number, max: number): number {
    return this.finish(sortedDeleteByRankCall(key, min, max));
  }

  popMin(key: Bytes): SortedEntry | undefined {
    return this.finish(sortedPopCall(key, "min"));
  }

  popMax(key: Bytes): SortedEntry | undefined {
    return this.finish(sortedPopCall(key, "max"));
  }

  take(key: Bytes): SortedEntry | undefined {
    return this.popMin(key);
  }

  wait(key: Bytes): boolean {
    return this.size(key) > 0;
  }
}

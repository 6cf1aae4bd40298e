/**
 * Encodes members in row keys and draws random samples, for both sets and sorted sets.
 *
 * A short member is the suffix of its row key, and the row's value is empty. For a long member, the
 * row key has its first bytes and its SHA-256, and the value has the whole member.
 */
import { keyFromBytes, keyToBytes } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import { sha256 } from "../../base/sha256.ts";
import { StepMeter } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import type { Random } from "../../ports/random.ts";
import { collectInSteps, ResultSizeLimiter } from "./result-limit.ts";

export const LONG_MEMBER_BYTES_MIN = 1800;
/** Up to this many members are always removed one by one. */
export const FEW_MEMBERS_MAX = 1_000;
/** The most that one operation spends on deleting rows, if a write can take several operations. */
const DELETIONS_BYTES_MAX = 24 * 1024 * 1024;
const DELETION_OVERHEAD_BYTES = 64;
/** Drawing one random member costs about as much as reading this many members in order. */
const DRAW_ROWS = 32;
/** The work of one draw, as a size for StepMeter. */
const DRAW_BYTES = 4096;

const noBytes = new Uint8Array(0);

export function memberKeySuffix(member: Key): Key {
  if (member.length < LONG_MEMBER_BYTES_MIN) return member;
  return member.slice(0, LONG_MEMBER_BYTES_MIN) + sha256(member);
}

export function encodeMemberRowValue(member: Key): Uint8Array {
  return member.length < LONG_MEMBER_BYTES_MIN ? noBytes : keyToBytes(member);
}

export function decodeMember(tail: Key, value: Uint8Array): Key {
  return value.length === 0 ? tail : keyFromBytes(value);
}

/** Counts the bytes of deletions. If they exceed one operation, the remaining members are copied. */
export class DeletionBudget {
  #bytes = 0;

  /** Counts a member, and returns whether all members so far fit. */
  add(member: Key): boolean {
    this.#bytes += Math.min(member.length, LONG_MEMBER_BYTES_MIN) + DELETION_OVERHEAD_BYTES;
    return this.#bytes <= DELETIONS_BYTES_MAX;
  }
}

export interface RandomSampleSource<T> {
  /** The number of items, which must be at least 1. */
  readonly size: number;
  readonly all: () => Iterable<T | undefined>;
  readonly draw: () => Steps<T>;
  readonly memberOf: (item: T) => Key;
}

/**
 * Returns up to `count` distinct random items. A negative count returns -count items, which may
 * repeat.
 */
export function* randomSample<T>(
  from: RandomSampleSource<T>,
  count: number,
  random: Random,
): Steps<T[]> {
  const wanted = count < 0 ? -count : Math.min(count, from.size);
  const bytesOf = (item: T): number => from.memberOf(item).length;
  const readsAll = wanted * DRAW_ROWS >= from.size;
  const all = readsAll ? yield* collectInSteps(from.all(), bytesOf) : undefined;
  if (all !== undefined && count >= 0) return yield* shuffledStart(all, wanted, random);
  const limit = new ResultSizeLimiter();
  const meter = new StepMeter();
  const seen = count < 0 ? undefined : new Set<Key>();
  const items: T[] = [];
  while (items.length < wanted) {
    const item = all?.[random.below(all.length)] ?? (yield* from.draw());
    limit.add(bytesOf(item));
    if (seen === undefined || seen.size < seen.add(from.memberOf(item)).size) items.push(item);
    if (meter.add(bytesOf(item) + (readsAll ? 0 : DRAW_BYTES))) yield;
  }
  return items;
}

function* shuffledStart<T>(items: T[], length: number, random: Random): Steps<T[]> {
  const meter = new StepMeter();
  for (let at = 0; at < length && length < items.length; at++) {
    const other = at + random.below(items.length - at);
    const item = items[other] as T;
    items[other] = items[at] as T;
    items[at] = item;
    if (meter.add(0)) yield;
  }
  return items.slice(0, length);
}

/**
 * One page of SSCAN or ZSCAN. `next` is the cursor for the next page, or undefined on the last
 * page.
 */
export interface MemberPage<T> {
  readonly items: readonly T[];
  readonly next: Key | undefined;
}

/** Finds the longest common subsequence of two byte strings by dynamic programming. */
import type { Steps } from "../../base/steps.ts";

const STEP_CELLS = 64 * 1024;

export interface LcsTable {
  readonly first: Uint8Array;
  readonly second: Uint8Array;
  /** The subsequence length for the first i and j bytes, stored at i * (second.length + 1) + j. */
  readonly lengths: Uint32Array;
  /** The length of the longest common subsequence. */
  readonly length: number;
}

/** Fills the table: time and memory are the product of the lengths. */
export function* buildLcsTable(first: Uint8Array, second: Uint8Array): Steps<LcsTable> {
  const width = second.length + 1;
  const lengths = new Uint32Array((first.length + 1) * width);
  for (let from = width; from < lengths.length; from += STEP_CELLS) {
    if (from > width) yield;
    fillCells({ first, second, lengths }, from, Math.min(from + STEP_CELLS, lengths.length));
  }
  return { first, second, lengths, length: lengths.at(-1) as number };
}

function fillCells(table: Omit<LcsTable, "length">, from: number, to: number): void {
  const { first, second, lengths } = table;
  const width = second.length + 1;
  for (let i = Math.floor(from / width); i * width < to; i++) {
    const byte = first[i - 1];
    const row = i * width;
    const end = Math.min(width, to - row);
    for (let j = Math.max(1, from - row); j < end; j++) {
      const at = row + j;
      if (byte === second[j - 1]) lengths[at] = (lengths[at - width - 1] as number) + 1;
      else lengths[at] = Math.max(lengths[at - width] as number, lengths[at - 1] as number);
    }
  }
}

/** A contiguous run of bytes that occurs in both strings. */
export interface LcsMatch {
  /** The run's offset in the first string. */
  readonly first: number;
  readonly second: number;
  readonly length: number;
}

/** Returns the runs of the subsequence, the last one first. */
export function findLcsMatches({ first, second, lengths }: LcsTable): LcsMatch[] {
  const width = second.length + 1;
  const matches: LcsMatch[] = [];
  let run: { first: number; second: number; length: number } | undefined;
  let i = first.length;
  let j = second.length;
  while (i > 0 && j > 0) {
    if (first[i - 1] === second[j - 1]) {
      i--;
      j--;
      if (run?.first === i + 1 && run.second === j + 1) {
        run.first = i;
        run.second = j;
        run.length++;
      } else {
        run = { first: i, second: j, length: 1 };
        matches.push(run);
      }
      continue;
    }
    const up = lengths[(i - 1) * width + j] as number;
    const left = lengths[i * width + j - 1] as number;
    if (up > left) i--;
    else j--;
  }
  return matches;
}

/** Returns the bytes of the longest common subsequence. */
export function longestCommonSubsequence(table: LcsTable): Buffer {
  const parts = findLcsMatches(table).toReversed();
  return Buffer.concat(parts.map((run) => table.first.subarray(run.first, run.first + run.length)));
}

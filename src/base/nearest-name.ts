/** Finds "did you mean" suggestions for mistyped names. */

/** Returns the known name with the smallest edit distance, or undefined if none is close enough. */
export function nearestName(name: string, known: Iterable<string>): string | undefined {
  const editsMax = Math.max(2, Math.floor(name.length / 3));
  let best: string | undefined;
  let bestEdits = editsMax + 1;
  for (const candidate of known) {
    if (Math.abs(candidate.length - name.length) >= bestEdits) continue;
    const edits = editDistance(name.toLowerCase(), candidate.toLowerCase());
    if (edits < bestEdits) {
      best = candidate;
      bestEdits = edits;
    }
  }
  return best;
}

/**
 * The minimum word length for a typo. Shorter words, such as "eu" and "us", often differ on
 * purpose.
 */
const TYPO_LETTERS_MIN = 4;

/**
 * Returns the known name of which `name` is an obvious typo: one word has an extra, missing, wrong
 * or transposed letter. Names that differ in a number are never treated as typos.
 */
export function correctObviousTypo(name: string, known: Iterable<string>): string | undefined {
  return Array.from(known).find((each) => isObviousTypo(name.toLowerCase(), each.toLowerCase()));
}

function isObviousTypo(name: string, known: string): boolean {
  if (name === known) return true;
  const [parts, knownParts] = [name, known].map((text) => text.match(/\p{L}+|\P{L}+/gu) ?? []);
  if (parts?.length !== knownParts?.length) return false;
  const differing = (parts ?? []).flatMap((part, at) => {
    const other = knownParts?.[at] ?? "";
    return part === other ? [] : [[part, other] as const];
  });
  const [[word, other] = ["", ""], ...more] = differing;
  const isWord = /^\p{L}/u.test(word) && Math.min(word.length, other.length) >= TYPO_LETTERS_MIN;
  if (!isWord || more.length > 0) return false;
  const edits = editDistance(word, other);
  return edits === 1 || (edits === 2 && sorted(word) === sorted(other));
}

function sorted(word: string): string {
  return Array.from(word).sort().join("");
}

/** Levenshtein distance: insertions, deletions and replacements that turn `a` into `b`. */
export function editDistance(a: string, b: string): number {
  let row = Array.from({ length: b.length + 1 }, (_, column) => column);
  for (let i = 1; i <= a.length; i++) {
    const next = [i];
    for (let j = 1; j <= b.length; j++) {
      const replace = (row[j - 1] ?? 0) + (a[i - 1] === b[j - 1] ? 0 : 1);
      next.push(Math.min(replace, (row[j] ?? 0) + 1, (next[j - 1] ?? 0) + 1));
    }
    row = next;
  }
  return row[b.length] ?? 0;
}

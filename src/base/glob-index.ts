/**
 * Finds the glob patterns that match a text, without trying all of them.
 *
 * Each pattern is filed under one *gram*: up to four consecutive characters that every match must
 * contain. A search tries only the patterns under the grams of its text. An index of prefixes would
 * not help patterns such as `*:user1` or `__keyspace@*__:user1:*`.
 */
import { globLiterals, globMatches } from "./glob.ts";
import { getOrCreate } from "./maps.ts";

const GRAM_LENGTH = 4;
/** Grams keep this many bits of a character, which makes them small integers. */
const CHARACTER_BITS = 7;
/** The gram is taken from this many characters at the beginning of a pattern. */
const SEARCHED_CHARACTERS_MAX = 256;
/** Trying a pattern costs about as much as looking up the grams of this many characters. */
const CHARACTERS_PER_PATTERN = 2;
/** Filing takes microseconds, and one command can add very many patterns. So searches share it. */
const FILED_PER_SEARCH = 1000;

interface Entry {
  readonly pattern: string;
  readonly order: number;
  /** Undefined until the pattern is filed. */
  place?: Place;
}

interface Place {
  /** The length is 0 for a pattern without literal characters. */
  readonly length: number;
  readonly gram: number;
}

export class GlobIndex {
  readonly #entries = new Map<string, Entry>();
  /** The entries by the length of their gram, and then by the gram. */
  readonly #byGram = new Map<number, Map<number, Set<Entry>>>();
  /** Every search tries these. */
  readonly #unfiled = new Set<Entry>();
  #nextOrder = 0;

  add(pattern: string): void {
    if (this.#entries.has(pattern)) return;
    const entry = { pattern, order: this.#nextOrder++ };
    this.#entries.set(pattern, entry);
    this.#unfiled.add(entry);
  }

  delete(pattern: string): void {
    const entry = this.#entries.get(pattern);
    if (entry === undefined) return;
    this.#entries.delete(pattern);
    if (entry.place === undefined) return void this.#unfiled.delete(entry);
    const { length, gram } = entry.place;
    const grams = this.#byGram.get(length);
    const others = grams?.get(gram);
    others?.delete(entry);
    if (others?.size === 0) grams?.delete(gram);
    if (grams?.size === 0) this.#byGram.delete(length);
  }

  /** Returns the patterns that match the text, in the order in which they were added. */
  matching(text: string): string[] {
    const found: string[] = [];
    for (const { pattern } of this.candidates(text))
      if (globMatches(pattern, text)) found.push(pattern);
    return found;
  }

  /** Returns the patterns that matching() must try. */
  candidates(text: string): Iterable<Pick<Entry, "pattern">> {
    if (this.#entries.size * CHARACTERS_PER_PATTERN <= text.length) return this.#entries.values();
    const sets = new Set<ReadonlySet<Entry>>();
    if (this.#unfiled.size > 0) this.#fileSome();
    if (this.#unfiled.size > 0) sets.add(this.#unfiled);
    for (const [length, grams] of this.#byGram) {
      for (let at = 0; at + length <= (length === 0 ? 0 : text.length); at++) {
        const entries = grams.get(gramAt(text, at, length));
        if (entries !== undefined) sets.add(entries);
      }
    }
    const all: Entry[] = [];
    for (const entries of sets) for (const entry of entries) all.push(entry);
    return sets.size > 1 ? all.toSorted((a, b) => a.order - b.order) : all;
  }

  #fileSome(): void {
    let left = FILED_PER_SEARCH;
    for (const entry of this.#unfiled) {
      if (left-- === 0) return;
      this.#unfiled.delete(entry);
      const { length, gram } = (entry.place = this.#rarestGram(entry.pattern));
      const grams = getOrCreate(this.#byGram, length, () => new Map());
      getOrCreate(grams, gram, () => new Set()).add(entry);
    }
  }

  /**
   * Chooses the gram with the fewest patterns. Among equals, it takes the longest and then the last,
   * because similar patterns usually share their beginning.
   */
  #rarestGram(pattern: string): Place {
    let best = { length: 0, gram: 0 };
    let fewest = Infinity;
    for (const literal of globLiterals(pattern.slice(0, SEARCHED_CHARACTERS_MAX))) {
      const length = Math.min(GRAM_LENGTH, literal.length);
      for (let at = 0; at + length <= literal.length; at++) {
        const gram = gramAt(literal, at, length);
        const count = this.#byGram.get(length)?.get(gram)?.size ?? 0;
        if (count > fewest || (count === fewest && length < best.length)) continue;
        best = { length, gram };
        fewest = count;
      }
    }
    return best;
  }
}

function gramAt(text: string, at: number, length: number): number {
  let gram = 0;
  for (let i = at; i < at + length; i++)
    gram = (gram << CHARACTER_BITS) | (text.charCodeAt(i) & ((1 << CHARACTER_BITS) - 1));
  return gram;
}

/**
 * Records which keys of a memtable a large range deletion (a sweep) has removed, in one byte per
 * key. A new version of each row, with its history entry, would take several times as long.
 *
 * A mark is the number of a sweep. It hides the states of its key that are older than the sweep,
 * from the readers that are not. A key keeps its first mark, because old readers depend on it.
 */

/**
 * Key ids are at least four words apart. The high bits of an id select a byte, which holds the
 * mark and the low bits.
 */
const ID_SHIFT = 2;
const ID_LOW_BITS = (1 << ID_SHIFT) - 1;
const SWEEPS_MAX = 0xff >> ID_SHIFT;

export class SweepMarks {
  #marks = new Uint8Array(0);
  /** The version of each sweep, in ascending order. Sweep 1 is at index 0. */
  #versions: number[] = [];

  get bytes(): number {
    return this.#marks.length;
  }

  /** Begins a sweep of keys with ids below `idsEnd`. Returns false if all numbers are used. */
  begin({ version, idsEnd }: { readonly version: number; readonly idsEnd: number }): boolean {
    if (this.#versions.length === SWEEPS_MAX) return false;
    this.#versions.push(version);
    const length = (idsEnd >> ID_SHIFT) + 1;
    if (length > this.#marks.length) {
      const grown = new Uint8Array(length);
      grown.set(this.#marks);
      this.#marks = grown;
    }
    return true;
  }

  /** Adds a key to the newest sweep. Returns false if it has a mark already. */
  add(id: number): boolean {
    if (this.#marks[id >> ID_SHIFT] !== 0) return false;
    this.#marks[id >> ID_SHIFT] = (this.#versions.length << ID_SHIFT) | (id & ID_LOW_BITS);
    return true;
  }

  /** Adds up a number for each key of the newest sweep, in the order of their ids. */
  sum(measure: (id: number) => number): number {
    const marks = this.#marks;
    const first = this.#versions.length << ID_SHIFT;
    let sum = 0;
    for (let at = 0; at < marks.length; at++) {
      const lowBits = (marks[at] as number) - first;
      if (lowBits >= 0) sum += measure((at << ID_SHIFT) | lowBits);
    }
    return sum;
  }

  /** Returns the version of the sweep that has marked the key, or 0. */
  versionOf(id: number): number {
    const at = id >> ID_SHIFT;
    const sweep = at < this.#marks.length ? (this.#marks[at] as number) >> ID_SHIFT : 0;
    return sweep === 0 ? 0 : (this.#versions[sweep - 1] as number);
  }

  /** Returns a copy without the sweeps after `version`, or undefined if none is left. */
  copyAt(version: number): SweepMarks | undefined {
    const copy = new SweepMarks();
    const { length } = (copy.#versions = this.#versions.filter((each) => each <= version));
    if (length === 0) return undefined;
    const marks = (copy.#marks = this.#marks.slice());
    for (let at = 0; at < marks.length; at++)
      if ((marks[at] as number) >> ID_SHIFT > length) marks[at] = 0;
    return copy;
  }
}

/** Gives a set of page numbers consecutive new numbers in the same order, with two bits per page. */
export class PageNumbering {
  /** The number after the last new number. It is known after finish(). */
  end: number;
  readonly #first: number;
  readonly #pages: number;
  readonly #bits: Uint32Array;
  /** The new number of the first page in each word of `#bits`. */
  readonly #starts: Uint32Array;

  /** The old numbers are below `pages`. Old and new numbers start at `first`. */
  constructor(pages: number, first: number) {
    this.#pages = pages;
    this.#first = this.end = first;
    this.#bits = new Uint32Array(Math.ceil(pages / 32));
    this.#starts = new Uint32Array(this.#bits.length);
  }

  /** Returns false if the page is out of range or was added before. */
  add(page: number): boolean {
    if (page < this.#first || page >= this.#pages || this.has(page)) return false;
    this.#bits[page >>> 5] = (this.#bits[page >>> 5] ?? 0) | (1 << page);
    return true;
  }

  has(page: number): boolean {
    return ((this.#bits[page >>> 5] ?? 0) & (1 << page)) !== 0;
  }

  finish(): void {
    this.#bits.forEach((word, at) => {
      this.#starts[at] = this.end;
      this.end += countBits(word);
    });
  }

  of(page: number): number {
    const earlier = (this.#bits[page >>> 5] ?? 0) & ~(-1 << page);
    return (this.#starts[page >>> 5] ?? 0) + countBits(earlier);
  }
}

function countBits(word: number): number {
  let count = 0;
  for (let left = word | 0; left !== 0; left &= left - 1) count++;
  return count;
}

/**
 * Sorts more lines than fit into memory: full buffers are sorted and written to a temporary file
 * as runs, which are merged when they are read. Lines must be well-formed text without line feeds.
 */
import { StringDecoder } from "node:string_decoder";
import { TemporaryFile } from "./temporary-file.ts";

const BUFFER_CHARACTERS_MAX = 8 * 1024 * 1024;
/** The total size of the read buffers of all runs. */
const MERGE_BYTES = 4 * 1024 * 1024;
const PART_BYTES_MIN = 1024;

type Lines = IterableIterator<string>;

export class ExternalLineSorter {
  readonly #charactersMax: number;
  readonly #file = new TemporaryFile();
  readonly #runs: { readonly start: number; readonly end: number }[] = [];
  #lines: string[] = [];
  #characters = 0;

  constructor(charactersMax = BUFFER_CHARACTERS_MAX) {
    this.#charactersMax = charactersMax;
  }

  add(line: string): void {
    this.#lines.push(line);
    this.#characters += line.length;
    if (this.#characters < this.#charactersMax) return;
    const start = this.#file.size;
    this.#file.append(Buffer.from(`${this.#lines.sort().join("\n")}\n`));
    this.#runs.push({ start, end: this.#file.size });
    this.#lines = [];
    this.#characters = 0;
  }

  /** Returns all lines in JavaScript's default string order. */
  sorted(): Lines {
    const partBytes = Math.max(PART_BYTES_MIN, Math.floor(MERGE_BYTES / (this.#runs.length + 1)));
    const runs = this.#runs.map(({ start, end }) => {
      return linesIn(this.#file.read(start, end, partBytes));
    });
    return merged([...runs, this.#lines.sort().values()]);
  }

  close(): void {
    this.#file.close();
  }
}

function* linesIn(parts: Iterable<Buffer>): Lines {
  const decoder = new StringDecoder("utf8");
  let begun = "";
  for (const part of parts) {
    const lines = decoder.write(part).split("\n");
    lines[0] = begun + (lines[0] ?? "");
    begun = lines.pop() ?? "";
    yield* lines;
  }
}

function* merged(runs: readonly Lines[]): Lines {
  if (runs.length <= 1) return yield* runs[0] ?? [];
  const middle = runs.length >> 1;
  const right = merged(runs.slice(middle));
  let next = right.next();
  for (const line of merged(runs.slice(0, middle))) {
    for (; next.done !== true && next.value < line; next = right.next()) yield next.value;
    yield line;
  }
  for (; next.done !== true; next = right.next()) yield next.value;
}

/** Pads a number with zeros so that it sorts correctly as a string. */
export function zeroPadForSorting(count: number): string {
  return String(count).padStart(13, "0");
}

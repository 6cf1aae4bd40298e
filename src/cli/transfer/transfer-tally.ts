/**
 * What an import or export has done so far: progress for people who watch, and the summary. Lines
 * that were refused are counted, and the first ones kept.
 */
import { noCheckpoint } from "./checkpoint.ts";
import type { Checkpoint } from "./checkpoint.ts";
import { counted } from "./counted.ts";

const SHOWN_MAX = 10;
const PROGRESS_MS = 250;

export interface Progress {
  /** Undefined: nobody watches. */
  readonly write: ((text: string) => void) | undefined;
  readonly now: () => number;
}

export class TransferTally {
  written = 0;
  /** What was there already. */
  skipped = 0;
  refused = 0;
  readonly checkpoint: Checkpoint;
  readonly #startedAt: number;
  readonly #what: string;
  readonly #progress: Progress;
  readonly #notes = new Set<string>();
  readonly #refusals: string[] = [];
  #shownAt = 0;
  #share: number | undefined;

  /** `what` is written: "documents", "points". */
  constructor(what: string, progress: Progress, checkpoint = noCheckpoint) {
    this.checkpoint = checkpoint;
    this.#startedAt = progress.now();
    this.#what = what;
    this.#progress = progress;
    this.#shownAt = progress.now();
  }

  /** Whether further reasons would be shown. */
  get hasRoom(): boolean {
    return this.#refusals.length < SHOWN_MAX;
  }

  wrote(count: number): void {
    this.written += count;
    this.#show();
  }

  /** Tells how much of the input was read, from 0 to 1. */
  readonly read = (share: number): void => {
    this.#share = share;
    this.#show();
  };

  /** `place` is where it is in the input, such as "Line 7". */
  refuse(place: string, reason: string): void {
    this.refused++;
    if (this.hasRoom) this.#refusals.push(`${place}: ${reason}`);
  }

  /** Whose places and reasons are not known. */
  refuseMany(count: number): void {
    this.refused += count;
  }

  /** Something that the user should know; once. */
  note(text: string): void {
    this.#notes.add(text);
  }

  /** The last lines that the user sees. */
  summary({ isDryRun = false }: { readonly isDryRun?: boolean } = {}): string {
    const verb = isDryRun ? "would be written" : "written";
    const skipped = this.skipped === 0 ? "" : `, ${this.skipped} skipped (already there)`;
    const refused = this.refused === 0 ? "" : `, ${this.refused} refused`;
    const written = counted(this.written, this.#what);
    const lines = [`${written} ${verb}${skipped}${refused}`, ...this.#refusals];
    const more = this.refused - this.#refusals.length;
    if (more > 0) lines.push(`… and ${more} more`);
    return [...this.#notes, ...lines, ""].join("\n");
  }

  /** Removes the line of progress. */
  end(): void {
    this.#progress.write?.("\r\u001b[K");
  }

  #show(): void {
    const { write, now } = this.#progress;
    if (write === undefined || now() - this.#shownAt < PROGRESS_MS) return;
    this.#shownAt = now();
    const count = this.written + this.skipped;
    const share = this.#share === undefined ? "" : `${Math.floor(this.#share * 100)}%, `;
    const perSecond = Math.round((count * 1000) / (this.#shownAt - this.#startedAt));
    write(`\r\u001b[K${share}${perSecond}/s, ${counted(count, this.#what)}`);
  }
}

export function terminalProgress(): Progress {
  const { stderr } = process;
  const write = stderr.isTTY ? (text: string) => void stderr.write(text) : undefined;
  return { write, now: () => performance.now() };
}

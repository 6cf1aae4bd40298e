/**
 * Counts the items that an import or export writes, skips and rejects, and prints the progress and
 * summary. Reasons are kept only for the first few rejections.
 */
import { noCheckpoint } from "./checkpoint.ts";
import type { ImportCheckpoint } from "./checkpoint.ts";
import { pluralize } from "./pluralize.ts";

const SHOWN_MAX = 10;
const PROGRESS_MS = 250;

export interface ProgressOutput {
  /** Writes the progress line. It is undefined if there is no terminal. */
  readonly write: ((text: string) => void) | undefined;
  readonly now: () => number;
}

export class TransferProgressTracker {
  written = 0;
  /** The number of items that already existed on the target. */
  skipped = 0;
  refused = 0;
  readonly checkpoint: ImportCheckpoint;
  readonly #startedAt: number;
  readonly #what: string;
  readonly #progress: ProgressOutput;
  readonly #notes = new Set<string>();
  readonly #refusals: string[] = [];
  #shownAt = 0;
  #share: number | undefined;

  /** `what` is the plural noun for the items, such as "documents" or "points". */
  constructor(what: string, progress: ProgressOutput, checkpoint = noCheckpoint) {
    this.checkpoint = checkpoint;
    this.#startedAt = progress.now();
    this.#what = what;
    this.#progress = progress;
    this.#shownAt = progress.now();
  }

  /** True if the summary can still list more rejection reasons. */
  get canListMoreRefusals(): boolean {
    return this.#refusals.length < SHOWN_MAX;
  }

  wrote(count: number): void {
    this.written += count;
    this.#show();
  }

  /** Records the fraction of the input that has been read, from 0 to 1. */
  readonly read = (share: number): void => {
    this.#share = share;
    this.#show();
  };

  /** Counts a rejected item. `itemLabel` is its location in the input, such as "Line 7". */
  refuse(itemLabel: string, reason: string): void {
    this.refused++;
    if (this.canListMoreRefusals) this.#refusals.push(`${itemLabel}: ${reason}`);
  }

  /** Counts rejected items without recording their locations or reasons. */
  refuseMany(count: number): void {
    this.refused += count;
  }

  /** Adds a line to the summary. Duplicate lines are shown once. */
  note(text: string): void {
    this.#notes.add(text);
  }

  /** Returns the final summary: the notes, the counts and the first rejections. */
  summary({ isDryRun = false }: { readonly isDryRun?: boolean } = {}): string {
    const verb = isDryRun ? "would be written" : "written";
    const skipped = this.skipped === 0 ? "" : `, ${this.skipped} skipped (already there)`;
    const refused = this.refused === 0 ? "" : `, ${this.refused} refused`;
    const written = pluralize(this.written, this.#what);
    const lines = [`${written} ${verb}${skipped}${refused}`, ...this.#refusals];
    const more = this.refused - this.#refusals.length;
    if (more > 0) lines.push(`… and ${more} more`);
    return [...this.#notes, ...lines, ""].join("\n");
  }

  /** Clears the progress line. */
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
    write(`\r\u001b[K${share}${perSecond}/s, ${pluralize(count, this.#what)}`);
  }
}

export function terminalProgress(): ProgressOutput {
  const { stderr } = process;
  const write = stderr.isTTY ? (text: string) => void stderr.write(text) : undefined;
  return { write, now: () => performance.now() };
}

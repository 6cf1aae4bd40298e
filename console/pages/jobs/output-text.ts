/** Collects the chunks of an output stream as text, with one block per step. */

const CHARACTERS_MAX = 64 * 1024;
const BLOCKS_MAX = 50;

export interface OutputChunk {
  readonly cursor: string;
  readonly step?: string | undefined;
  readonly restarts?: number;
  readonly attempt: number;
  readonly chunk: unknown;
}

export class OutputText {
  /** The output of each step's latest attempt. A job has the single step "". */
  readonly blocks = new Map<string, { readonly attempt: number; readonly text: string }>();
  cursor = 0;
  isTruncated = false;

  add({ cursor, step: name = "", restarts, attempt, chunk }: OutputChunk): void {
    const step = restarts === undefined ? name : `${name} (restart ${restarts})`;
    const { blocks } = this;
    const known = blocks.get(step);
    const added = typeof chunk === "string" ? chunk : `${JSON.stringify(chunk)}\n`;
    const text = known?.attempt === attempt ? known.text + added : added;
    blocks.set(step, { attempt, text: text.slice(-CHARACTERS_MAX) });
    this.cursor = Number(cursor);
    this.isTruncated ||= text.length > CHARACTERS_MAX || blocks.size > BLOCKS_MAX;
    const [oldest = ""] = blocks.keys();
    if (blocks.size > BLOCKS_MAX) blocks.delete(oldest);
  }
}

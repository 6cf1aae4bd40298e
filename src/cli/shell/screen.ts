/**
 * Writes all output of the shell and escapes it (safe-text.ts). Results go to standard output, and
 * notes and errors to standard error. Colours, paging and questions are used only on a terminal.
 */
import { once } from "node:events";
import { OutputClosedError } from "./failures.ts";
import type { TerminalInputReader } from "./keyboard.ts";
import type { TerminalOutput, ShellProcess } from "./shell-process.ts";
import { escapeTerminalLine, escapeTerminalText } from "./safe-text.ts";
import { truncateToWidth, displayWidth } from "./text-width.ts";

const styles = { bold: 1, dim: 2, red: 31 } as const;
export type TextStyle = keyof typeof styles;

const eraseLine = "\r\x1b[K";
const more = "-- more: space for a page, Enter for a line, a for all, q to stop --";

export class Screen {
  readonly #machine: ShellProcess;
  readonly #keyboard: TerminalInputReader;
  #signal = new AbortController().signal;
  /** The number of rows that can be written before the pager pauses. */
  #rowsLeft = Infinity;
  #hasProgress = false;
  #isFullScreen = false;

  constructor(machine: ShellProcess, keyboard: TerminalInputReader) {
    this.#machine = machine;
    this.#keyboard = keyboard;
  }

  /** True if both standard input and standard output are terminals. */
  get isInteractive(): boolean {
    return this.#machine.stdin.isTTY === true && this.#machine.stdout.isTTY === true;
  }

  /** The terminal width, or Infinity if the output is piped. */
  get columns(): number {
    const { isTTY, columns } = this.#machine.stdout;
    return isTTY === true ? columns || 80 : Infinity;
  }

  get rows(): number {
    return this.#machine.stdout.rows || 24;
  }

  /** Resets the pager and the abort signal at the start of a command. */
  begin(signal: AbortSignal): void {
    this.#signal = signal;
    this.#rowsLeft = this.isInteractive ? this.rows - 1 : Infinity;
  }

  end(): void {
    this.progress(undefined);
    if (this.#isFullScreen) this.#machine.stdout.write("\x1b[?25h\x1b[?1049l");
    this.#isFullScreen = false;
  }

  /** Disables paging for the current command, for output that streams indefinitely. */
  stopPaging(): void {
    this.#rowsLeft = Infinity;
  }

  /**
   * Prints lines, waiting for the pager and for backpressure. Throws OutputClosedError or the
   * signal's abort reason.
   */
  async print(lines: readonly string[], style?: TextStyle): Promise<void> {
    const { stdout } = this.#machine;
    this.progress(undefined);
    let text = "";
    for (const line of lines.flatMap((each) => escapeTerminalText(each).split("\n"))) {
      if (this.#rowsLeft !== Infinity) {
        const rows = Math.max(1, Math.ceil(displayWidth(line) / this.columns));
        if (this.#rowsLeft < Math.min(rows, this.rows - 1)) {
          await this.#write(text);
          text = "";
          await this.#askForMore(rows);
        }
        this.#rowsLeft -= rows;
      }
      text += `${this.#styled(stdout, line, style)}\n`;
    }
    await this.#write(text);
  }

  /** Writes a message that is not part of the result to standard error. */
  note(text: string, style: TextStyle = "dim"): void {
    const { stderr } = this.#machine;
    this.progress(undefined);
    stderr.write(`${this.#styled(stderr, escapeTerminalText(text), style)}\n`);
  }

  /** Writes a note only if the session is interactive. */
  noteIfInteractive(text: string): void {
    if (this.isInteractive) this.note(text);
  }

  /** Shows a progress line that the next output replaces. Pass undefined to remove it. */
  progress(text: string | undefined): void {
    const { stdout, stderr } = this.#machine;
    if (stdout.isTTY !== true || stderr.isTTY !== true) return;
    if (text === undefined && !this.#hasProgress) return;
    this.#hasProgress = text !== undefined;
    stderr.write(eraseLine + truncateToWidth(escapeTerminalLine(text ?? ""), this.columns - 1));
  }

  /** Redraws the terminal's alternate screen, which stays active until the command ends. */
  paint(lines: readonly (readonly [text: string, style?: TextStyle])[]): void {
    const { stdout } = this.#machine;
    const shown = lines.slice(0, this.rows).map(([text, style]) => {
      return `\x1b[K${this.#styled(stdout, truncateToWidth(escapeTerminalLine(text), this.columns - 1), style)}`;
    });
    const enter = this.#isFullScreen ? "" : "\x1b[?1049h\x1b[?25l";
    this.#isFullScreen = true;
    stdout.write(`${enter}\x1b[H${shown.join("\n")}\x1b[J`);
  }

  clear(): void {
    if (this.isInteractive) this.#machine.stdout.write("\x1b[H\x1b[2J");
  }

  async #write(text: string): Promise<void> {
    const { stdout } = this.#machine;
    this.#signal.throwIfAborted();
    if (text === "" || stdout.write(text)) return;
    // Stream errors can be ignored here, because the session aborts the signal when they occur.
    await once(stdout, "drain", { signal: this.#signal }).catch(() => {});
    this.#signal.throwIfAborted();
  }

  async #askForMore(rows: number): Promise<void> {
    const { stdout } = this.#machine;
    stdout.write(this.#styled(stdout, truncateToWidth(more, this.columns - 1), "dim"));
    try {
      const key = await this.#keyboard.key(this.#signal);
      if (key === undefined || key === "q" || key === "escape") throw new OutputClosedError();
      const isLine = ["return", "enter", "down", "j"].includes(key);
      this.#rowsLeft = key === "a" ? Infinity : Math.max(rows, isLine ? 1 : this.rows - 1);
    } finally {
      stdout.write(eraseLine);
    }
  }

  #styled(to: TerminalOutput, text: string, style: TextStyle | undefined): string {
    const { NO_COLOR: noColour = "", TERM: terminal } = this.#machine.env;
    const isPlain = to.isTTY !== true || noColour !== "" || terminal === "dumb";
    return style === undefined || isPlain ? text : `\x1b[${styles[style]}m${text}\x1b[0m`;
  }
}

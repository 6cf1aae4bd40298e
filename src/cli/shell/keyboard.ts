/**
 * Reads key presses from the terminal, which is in raw mode from the first read on:
 *
 *   during a read      keys go to the line editor, a confirmation or the pager
 *   during a command   Ctrl-C interrupts it, and other keys are buffered for the next prompt
 *
 * Keys that were typed or pasted ahead never answer a question that was not on the screen yet.
 */
import { createInterface, emitKeypressEvents } from "node:readline";
import type { CompleterResult, Interface, Key } from "node:readline";
import { PassThrough } from "node:stream";
import { Fifo } from "../../base/fifo.ts";
import { currentPlatform } from "../../ports/platform.ts";
import { InterruptedError } from "./failures.ts";
import type { ShellProcess } from "./shell-process.ts";

/**
 * The maximum number of buffered keys. Beyond it, reading pauses and the terminal holds the rest of
 * a paste.
 */
const AHEAD_KEYS_MAX = 100_000;

export interface ReadLineOptions {
  readonly prompt: string;
  /** The previous commands, newest first. */
  readonly history?: readonly string[];
  /** Returns the completions for the line up to the cursor. It must not reject. */
  readonly complete?: (begun: string) => Promise<CompleterResult>;
}

interface Press {
  readonly text: string;
  readonly key: Key;
}

export class TerminalInputReader {
  readonly #machine: ShellProcess;
  readonly #interrupt: () => void;
  #presses = new Fifo<Press>();
  #wake: (() => void) | undefined;
  #isOpen = false;
  #isEnded = false;
  #isEditing = false;
  #wasReturn = false;

  constructor(machine: ShellProcess, interrupt: () => void) {
    this.#machine = machine;
    this.#interrupt = interrupt;
  }

  /**
   * Reads a line. Returns undefined at the end of the input, and throws InterruptedError on Ctrl-C.
   */
  async line({ prompt, history = [], complete }: ReadLineOptions): Promise<string | undefined> {
    let completing: Promise<void> | undefined;
    const editor = createInterface({
      input: new PassThrough(),
      output: this.#machine.stdout,
      terminal: true,
      prompt,
      history: [...history],
      historySize: history.length + 1,
      completer(begun: string, done: (error: null, result: CompleterResult) => void) {
        completing = complete?.(begun).then((result) => done(null, result));
        if (completing === undefined) done(null, [[], begun]);
      },
    });
    const end: { line?: string | undefined; isOver?: true } = {};
    editor.once("line", (line) => Object.assign(end, { line, isOver: true }));
    editor.once("close", () => (end.isOver = true));
    editor.prompt();
    this.#isEditing = true;
    try {
      while (end.isOver === undefined) {
        const press = await this.#next();
        if (press === undefined) break;
        this.#edit(editor, press);
        await completing;
      }
      if (end.line === undefined) this.#machine.stdout.write("\n");
      return end.line;
    } finally {
      this.#isEditing = false;
      editor.close();
    }
  }

  /** Reads a line, ignoring keys that were typed before the prompt appeared. */
  answer(prompt: string): Promise<string | undefined> {
    return this.#withoutTypeAhead(() => this.line({ prompt }));
  }

  /** Reads a line without echo, ignoring keys that were typed before the prompt appeared. */
  secret(prompt: string, signal: AbortSignal): Promise<string> {
    return this.#withoutTypeAhead(async () => {
      // Enter raw mode before printing the prompt, or the terminal would echo the first keys.
      this.#open();
      this.#machine.stderr.write(prompt);
      try {
        for (let typed: string[] = []; ;) {
          const press = await this.#next(signal);
          if (press === undefined || press.text === "\x04") throw new InterruptedError();
          if (/^[\r\n]$/.test(press.text)) return typed.join("");
          if (press.key.name === "backspace") typed.pop();
          else if (press.text === "\x15") typed = [];
          else if (isPrintable(press)) typed.push(press.text);
        }
      } finally {
        this.#machine.stderr.write("\n");
      }
    });
  }

  /** Waits for a key press. Returns its character, or its name if it is not printable. */
  key(signal: AbortSignal): Promise<string | undefined> {
    return this.#withoutTypeAhead(async () => {
      const press = await this.#next(signal);
      return press !== undefined && isPrintable(press)
        ? press.text
        : press && (press.key.name ?? "");
    });
  }

  /** Discards the keys that were typed ahead. Returns true if there were any. */
  discardTypeAhead(): boolean {
    const had = this.#presses.size > 0;
    this.#presses = new Fifo();
    return had;
  }

  /** Leaves raw mode, before exiting or running another program. The next read enters it again. */
  close(): void {
    if (!this.#isOpen) return;
    this.#isOpen = false;
    const { stdin } = this.#machine;
    stdin.off("keypress", this.#press).off("end", this.#end).off("error", this.#end).pause();
    if (!this.#isEnded) stdin.setRawMode?.(false);
  }

  #open(): void {
    if (this.#isOpen) return;
    this.#isOpen = true;
    const { stdin } = this.#machine;
    emitKeypressEvents(stdin);
    stdin.setRawMode?.(true);
    stdin.on("keypress", this.#press).on("end", this.#end).on("error", this.#end);
  }

  readonly #press = (text: string | undefined, key: Key): void => {
    // Text pasted on Windows ends its lines with CRLF, which must count as one key.
    const isSecondHalf = this.#wasReturn && text === "\n";
    this.#wasReturn = text === "\r";
    if (isSecondHalf) return;
    if (!this.#isEditing && text === "\x1a") return this.#suspend();
    if (text === "\x03") {
      this.discardTypeAhead();
      if (!this.#isEditing) return this.#interrupt();
    }
    this.#presses.push({ text: text ?? "", key });
    if (this.#presses.size > AHEAD_KEYS_MAX) this.#machine.stdin.pause();
    this.#wake?.();
  };

  readonly #end = (): void => {
    this.#isEnded = true;
    this.#interrupt();
    this.#wake?.();
  };

  #edit(editor: Interface, press: Press): void {
    if (press.text === "\x03") {
      editor.write("", { name: "end" });
      this.#machine.stdout.write("^C\n");
      throw new InterruptedError();
    }
    if (press.text === "\x1a") {
      this.#suspend();
      return editor.prompt(true);
    }
    // A tab that is followed by buffered keys was pasted, so it does not trigger completion.
    const isPastedTab = press.text === "\t" && this.#presses.size > 0;
    if (!isPrintable(press) && !isPastedTab) return editor.write(press.text, press.key);
    // Write all buffered characters together, because the editor measures the whole line on each
    // write.
    let text = press.text;
    while (isPrintable(this.#presses.peek())) text += this.#presses.shift()?.text;
    editor.write(text);
  }

  /**
   * Handles Ctrl-Z. Like the terminal, it suspends the whole process group, which may include npx.
   */
  #suspend(): void {
    if (!currentPlatform().hasUnixShell) return;
    this.#machine.stdin.setRawMode?.(false);
    process.kill(0, "SIGTSTP");
    this.#machine.stdin.setRawMode?.(true);
  }

  async #next(signal?: AbortSignal): Promise<Press | undefined> {
    this.#open();
    const wake = (): void => this.#wake?.();
    signal?.addEventListener("abort", wake);
    try {
      while (this.#presses.size === 0 && !this.#isEnded) {
        signal?.throwIfAborted();
        this.#machine.stdin.resume();
        await new Promise<void>((resolve) => (this.#wake = resolve));
      }
    } finally {
      signal?.removeEventListener("abort", wake);
    }
    signal?.throwIfAborted();
    return this.#presses.shift();
  }

  async #withoutTypeAhead<Result>(read: () => Promise<Result>): Promise<Result> {
    const typeAhead = this.#presses;
    this.#presses = new Fifo();
    try {
      return await read();
    } finally {
      for (let press = this.#presses.shift(); press; press = this.#presses.shift())
        typeAhead.push(press);
      this.#presses = typeAhead;
    }
  }
}

function isPrintable(press: Press | undefined): boolean {
  return press !== undefined && press.key.meta !== true && /^\P{Cc}+$/u.test(press.text);
}

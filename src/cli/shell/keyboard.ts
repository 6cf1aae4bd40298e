/**
 * The keys of a terminal. From its first use the terminal is raw, and all keys come here:
 *
 *   somebody reads     they go to the line editor, a question or the pager
 *   a command runs     Ctrl-C interrupts it; others wait for the next prompt
 *
 * Keys that were typed or pasted ahead never answer a question that was not on the screen yet.
 */
import { createInterface, emitKeypressEvents } from "node:readline";
import type { CompleterResult, Interface, Key } from "node:readline";
import { PassThrough } from "node:stream";
import { Fifo } from "../../base/fifo.ts";
import { currentPlatform } from "../../ports/platform.ts";
import { Interrupted } from "./failures.ts";
import type { Machine } from "./machine.ts";

/** Keys that wait. Beyond it the terminal is not read, and holds the rest of a paste. */
const AHEAD_KEYS_MAX = 100_000;

export interface LineOptions {
  readonly prompt: string;
  /** Newest first. */
  readonly history?: readonly string[];
  /** Gets the line up to the cursor, and never rejects. */
  readonly complete?: (begun: string) => Promise<CompleterResult>;
}

interface Press {
  readonly text: string;
  readonly key: Key;
}

export class Keyboard {
  readonly #machine: Machine;
  readonly #interrupt: () => void;
  #presses = new Fifo<Press>();
  #wake: (() => void) | undefined;
  #isOpen = false;
  #isEnded = false;
  #isEditing = false;
  #wasReturn = false;

  constructor(machine: Machine, interrupt: () => void) {
    this.#machine = machine;
    this.#interrupt = interrupt;
  }

  /** Undefined at the end of the input. Throws Interrupted for Ctrl-C. */
  async line({ prompt, history = [], complete }: LineOptions): Promise<string | undefined> {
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

  /** A line that is typed after the prompt is shown. */
  answer(prompt: string): Promise<string | undefined> {
    return this.#afresh(() => this.line({ prompt }));
  }

  /** Likewise, and not shown. */
  secret(prompt: string, signal: AbortSignal): Promise<string> {
    return this.#afresh(async () => {
      // First, or the terminal itself would show what is typed at once.
      this.#open();
      this.#machine.stderr.write(prompt);
      try {
        for (let typed: string[] = []; ;) {
          const press = await this.#next(signal);
          if (press === undefined || press.text === "\x04") throw new Interrupted();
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

  /** The next key that is pressed, as its character or else its name. */
  key(signal: AbortSignal): Promise<string | undefined> {
    return this.#afresh(async () => {
      const press = await this.#next(signal);
      return press !== undefined && isPrintable(press)
        ? press.text
        : press && (press.key.name ?? "");
    });
  }

  /** Forgets what was typed ahead; whether there was something. */
  dropAhead(): boolean {
    const had = this.#presses.size > 0;
    this.#presses = new Fifo();
    return had;
  }

  /** Gives the terminal back, to another program or for good. The next read takes it again. */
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
    // Text that is pasted from Windows ends its lines with both.
    const isSecondHalf = this.#wasReturn && text === "\n";
    this.#wasReturn = text === "\r";
    if (isSecondHalf) return;
    if (!this.#isEditing && text === "\x1a") return this.#suspend();
    if (text === "\x03") {
      this.dropAhead();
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
      throw new Interrupted();
    }
    if (press.text === "\x1a") {
      this.#suspend();
      return editor.prompt(true);
    }
    // A tab with more behind it is pasted, and asks for no completion.
    const isPastedTab = press.text === "\t" && this.#presses.size > 0;
    if (!isPrintable(press) && !isPastedTab) return editor.write(press.text, press.key);
    // All at once: the editor measures the whole line for each write.
    let text = press.text;
    while (isPrintable(this.#presses.peek())) text += this.#presses.shift()?.text;
    editor.write(text);
  }

  /** Ctrl-Z. As the terminal would, it stops the whole job: npx is a process of it, too. */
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

  async #afresh<Result>(read: () => Promise<Result>): Promise<Result> {
    const ahead = this.#presses;
    this.#presses = new Fifo();
    try {
      return await read();
    } finally {
      for (let press = this.#presses.shift(); press; press = this.#presses.shift())
        ahead.push(press);
      this.#presses = ahead;
    }
  }
}

function isPrintable(press: Press | undefined): boolean {
  return press !== undefined && press.key.meta !== true && /^\P{Cc}+$/u.test(press.text);
}

/**
 * Runs `cronosdb` in this process, with either pipes or a fake terminal for its input and output.
 */
import { EventEmitter } from "node:events";
import { PassThrough, Writable } from "node:stream";
import { stripVTControlCharacters } from "node:util";
import { createProgram } from "../../src/cli/program.ts";
import type { ShellProcess } from "../../src/cli/shell/shell-process.ts";

export interface MachineOptions {
  readonly env?: Readonly<Record<string, string>>;
  /** The terminal size. If it is set, the streams act as a terminal instead of pipes. */
  readonly size?: { readonly columns: number; readonly rows: number };
}

export class ShellMachine extends EventEmitter implements ShellProcess {
  readonly stdin;
  readonly stdout;
  readonly stderr;
  readonly env;
  /** The output of each stream, and of both interleaved. */
  readonly written = { stdout: "", stderr: "", all: "" };
  isRaw = false;
  /** The number of characters of `text` that the test has consumed. */
  #seen = 0;

  constructor({ env = {}, size }: MachineOptions = {}) {
    super();
    const terminal = size === undefined ? {} : { isTTY: true, ...size };
    const output = (name: "stdout" | "stderr"): Writable => {
      const write = (part: Buffer, _encoding: string, done: () => void): void => {
        this.written[name] += String(part);
        // Leave out progress lines, because they only appear on a slow machine.
        const isProgress = name === "stderr" && String(part).startsWith("\r");
        if (!isProgress) this.written.all += String(part);
        this.emit("written");
        done();
      };
      return Object.assign(new Writable({ write }), terminal);
    };
    const setRawMode = (isRaw: boolean): void => void (this.isRaw = isRaw);
    this.stdin = Object.assign(new PassThrough(), terminal, { setRawMode });
    this.stdout = output("stdout");
    this.stderr = output("stderr");
    this.env = env;
  }

  /** The output without colours and cursor movements. */
  get text(): string {
    return stripVTControlCharacters(this.written.all).replaceAll("\r", "");
  }

  /** Runs the program and returns its exit status. */
  async run(...args: readonly string[]): Promise<number> {
    let status = 0;
    const program = createProgram("0.0.0", { machine: this, exit: (given) => (status = given) });
    await program.parseAsync(args, { from: "user" });
    return status;
  }

  /** Waits for new output that matches `pattern`, and returns it up to the end of the match. */
  async waitForOutput(pattern: RegExp): Promise<string> {
    for (;;) {
      const text = this.text.slice(this.#seen);
      const match = pattern.exec(text);
      if (match === null) {
        await new Promise((resolve) => this.once("written", resolve));
        continue;
      }
      const end = match.index + match[0].length;
      this.#seen += end;
      return text.slice(0, end);
    }
  }

  /** Types keys and waits for output that matches `until`. */
  type(keys: string, until: RegExp): Promise<string> {
    this.stdin.write(keys);
    return this.waitForOutput(until);
  }

  /** Types a line and returns the output before the next prompt. */
  async enter(line: string): Promise<string> {
    const text = await this.type(`${line}\r`, /\n[^\n]*> $/);
    return text.split("\n").slice(1, -1).join("\n");
  }
}

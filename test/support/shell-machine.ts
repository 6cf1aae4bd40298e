/** `cronosdb` in this process, with pipes or with a terminal that a test types on. */
import { EventEmitter } from "node:events";
import { PassThrough, Writable } from "node:stream";
import { stripVTControlCharacters } from "node:util";
import { programOf } from "../../src/cli/program.ts";
import type { Machine } from "../../src/cli/shell/machine.ts";

export interface MachineOptions {
  readonly env?: Readonly<Record<string, string>>;
  /** Makes it a terminal. */
  readonly size?: { readonly columns: number; readonly rows: number };
}

export class ShellMachine extends EventEmitter implements Machine {
  readonly stdin;
  readonly stdout;
  readonly stderr;
  readonly env;
  /** What was written to each stream, and to both. */
  readonly written = { stdout: "", stderr: "", all: "" };
  isRaw = false;
  /** How much of the text for people has been looked at. */
  #seen = 0;

  constructor({ env = {}, size }: MachineOptions = {}) {
    super();
    const terminal = size === undefined ? {} : { isTTY: true, ...size };
    const output = (name: "stdout" | "stderr"): Writable => {
      const write = (part: Buffer, _encoding: string, done: () => void): void => {
        this.written[name] += String(part);
        // Whether there is progress to show depends on the speed of the machine.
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

  /** Without colours and movements of the cursor. */
  get text(): string {
    return stripVTControlCharacters(this.written.all).replaceAll("\r", "");
  }

  /** Resolves with the exit status. */
  async run(...args: readonly string[]): Promise<number> {
    let status = 0;
    const program = programOf("0.0.0", { machine: this, exit: (given) => (status = given) });
    await program.parseAsync(args, { from: "user" });
    return status;
  }

  /** Resolves with the new text up to the end of the match, once that is there. */
  async shown(pattern: RegExp): Promise<string> {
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

  /** Types keys, and waits for what they bring. */
  type(keys: string, until: RegExp): Promise<string> {
    this.stdin.write(keys);
    return this.shown(until);
  }

  /** Types a line; resolves with what is shown between it and the next prompt. */
  async enter(line: string): Promise<string> {
    const text = await this.type(`${line}\r`, /\n[^\n]*> $/);
    return text.split("\n").slice(1, -1).join("\n");
  }
}

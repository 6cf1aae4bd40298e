/**
 * Assembles input lines into commands. Only InfluxQL spans several lines, up to a `;` or an empty
 * line.
 */
import { usageError } from "./failures.ts";
import { isLastLineOfQuery, classifyLine } from "./statement.ts";

/** The maximum length of a command, enough for a fully escaped 16 MB value. */
const COMMAND_CHARS_MAX = 64 * 1024 * 1024;

export class MultilineCommandBuffer {
  #text = "";

  /** True while a multi-line statement is incomplete. */
  get isOpen(): boolean {
    return this.#text !== "";
  }

  /** The lines of the incomplete statement, each with its newline. */
  get text(): string {
    return this.#text;
  }

  /** Adds a line, and returns the command if the line completes it. */
  add(line: string): string | undefined {
    if (!this.isOpen && classifyLine(line).kind !== "query") return line;
    this.#text += `${line}\n`;
    if (this.#text.length > COMMAND_CHARS_MAX) {
      this.take();
      throw tooLong();
    }
    return isLastLineOfQuery(line) ? this.take() : undefined;
  }

  take(): string {
    const text = this.#text.trimEnd();
    this.#text = "";
    return text;
  }
}

export interface ScriptCommand {
  readonly text: string;
  /** The 1-based number of the command's first line. */
  readonly line: number;
}

/** Yields each command of a script as soon as it is complete. */
export async function* readScriptCommands(
  parts: AsyncIterable<string> | Iterable<string>,
): AsyncGenerator<ScriptCommand> {
  const buffer = new MultilineCommandBuffer();
  let count = 0;
  let line = 0;
  for await (const each of linesIn(parts)) {
    count++;
    if (!buffer.isOpen) line = count;
    const text = buffer.add(each);
    if (text !== undefined) yield { text, line };
  }
  if (buffer.isOpen) yield { text: buffer.take(), line };
}

async function* linesIn(parts: AsyncIterable<string> | Iterable<string>): AsyncGenerator<string> {
  let begun = "";
  for await (const part of parts) {
    const lines = part.split("\n");
    lines[0] = begun + lines[0];
    begun = lines.pop() ?? "";
    if (begun.length > COMMAND_CHARS_MAX) throw tooLong();
    for (const line of lines) yield line.replace(/\r$/, "");
  }
  if (begun !== "") yield begun;
}

function tooLong(): Error {
  return usageError(`A command must have at most ${COMMAND_CHARS_MAX} characters`);
}

/**
 * Implements MONITOR, which streams every executed command in the format that redis-cli and other
 * tools expect:
 *
 *   +1700000000.123456 [0 127.0.0.1:50000] "SET" "key" "value"
 */
import { databaseNumberFromPath } from "../../models/namespaces/databases.ts";
import type { Clock } from "../../ports/clock.ts";
import { redactSecrets } from "../secret-words.ts";

/** The maximum number of bytes that are shown per argument. */
const SHOWN_BYTES_MAX = 64 * 1024;

const escapes: ReadonlyMap<number, string> = new Map(
  Object.entries({ "\\": "\\\\", '"': '\\"', "\n": "\\n", "\r": "\\r", "\t": "\\t" })
    .concat([
      ["\u0007", "\\a"],
      ["\b", "\\b"],
    ])
    .map(([character, shown]) => [character.charCodeAt(0), shown]),
);

/** How each byte is shown. An unprintable one without an escape of its own is \xHH. */
const shownBytes: readonly string[] = Array.from({ length: 256 }, (_, byte) => {
  const isPrintable = byte >= 0x20 && byte < 0x7f;
  const plain = isPrintable
    ? String.fromCharCode(byte)
    : `\\x${byte.toString(16).padStart(2, "0")}`;
  return escapes.get(byte) ?? plain;
});
const shownWidths = Uint8Array.from(shownBytes, ({ length }) => length);
const SPACE = 0x20;
const QUOTE = 0x22;

interface Monitor {
  readonly connection: { push(bytes: Buffer): void };
  onReset(run: () => void): void;
}

interface DoneCommand {
  readonly name: Buffer;
  readonly spec: { readonly flags: readonly string[] };
  readonly args: readonly Buffer[];
}

/** The MONITOR clients that are connected to the processes of other shards. */
interface OtherMonitors {
  readonly isOn: boolean;
  show(line: Buffer): void;
  /** Called when a local client starts or stops monitoring. */
  toggled(): void;
}

export class MonitorBroadcaster {
  others: OtherMonitors | undefined;
  readonly #clock: Clock;
  readonly #clients = new Set<Monitor>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get isOn(): boolean {
    return this.#clients.size > 0 || this.others?.isOn === true;
  }

  /** Whether a client of this process is monitoring. */
  get hasLocalClients(): boolean {
    return this.#clients.size > 0;
  }

  has(client: Monitor): boolean {
    return this.#clients.has(client);
  }

  /** Shows the client all commands until it is reset. */
  add(client: Monitor): void {
    if (this.#clients.has(client)) return;
    this.#clients.add(client);
    this.others?.toggled();
    client.onReset(() => {
      this.#clients.delete(client);
      this.others?.toggled();
    });
  }

  /**
   * Sends an executed command to all monitors. Admin commands are skipped, as they may hold
   * secrets.
   */
  reportCommand(address: string, { name, spec, args }: DoneCommand, namespace: string): void {
    if (spec.flags.includes("admin") || spec.flags.includes("skip-monitor")) return;
    const ms = this.#clock.now();
    const time = `${Math.floor(ms / 1_000)}.${String(Math.floor(ms % 1_000)).padStart(3, "0")}000`;
    const start = `+${time} [${databaseNumberFromPath(namespace)} ${address}]`;
    const line = formatLine(start, redactSecrets([name].concat(args)));
    this.others?.show(line);
    this.show(line);
  }

  show(line: Buffer): void {
    for (const client of this.#clients) client.connection.push(line);
  }
}

/** Quotes and escapes the words. The line is built as bytes, because a command can have megabytes. */
function formatLine(start: string, words: readonly Buffer[]): Buffer {
  let size = start.length + 2;
  for (const word of words) {
    const shown = Math.min(word.length, SHOWN_BYTES_MAX);
    size += 3 + noteOfOmission(word).length;
    for (let at = 0; at < shown; at++) size += shownWidths[word[at] as number] as number;
  }
  const line = Buffer.allocUnsafe(size);
  let end = line.write(start, "latin1");
  for (const word of words) {
    line[end++] = SPACE;
    line[end++] = QUOTE;
    end = writeEscaped(word, line, end);
    if (word.length > SHOWN_BYTES_MAX) end += line.write(noteOfOmission(word), end, "latin1");
    line[end++] = QUOTE;
  }
  line.write("\r\n", end, "latin1");
  return line;
}

/** Returns the position after the written bytes. */
function writeEscaped(word: Buffer, line: Buffer, from: number): number {
  let end = from;
  for (let at = 0, shown = Math.min(word.length, SHOWN_BYTES_MAX); at < shown; at++) {
    const byte = word[at] as number;
    if (shownWidths[byte] === 1) line[end++] = byte;
    else {
      const text = shownBytes[byte] as string;
      for (let index = 0; index < text.length; index++) line[end++] = text.charCodeAt(index);
    }
  }
  return end;
}

function noteOfOmission({ length }: Buffer): string {
  return length > SHOWN_BYTES_MAX ? `... (${length - SHOWN_BYTES_MAX} more bytes)` : "";
}

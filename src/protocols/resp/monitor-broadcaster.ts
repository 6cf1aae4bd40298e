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
    const words = redactSecrets([name, ...args])
      .map(quoteArgument)
      .join(" ");
    const database = databaseNumberFromPath(namespace);
    const line = Buffer.from(`+${time} [${database} ${address}] ${words}\r\n`, "latin1");
    this.others?.show(line);
    this.show(line);
  }

  show(line: Buffer): void {
    for (const client of this.#clients) client.connection.push(line);
  }
}

/** Quotes an argument, and escapes unprintable bytes as \xHH. */
export function quoteArgument(word: Buffer): string {
  const more = word.length - SHOWN_BYTES_MAX;
  const shown = more > 0 ? word.subarray(0, SHOWN_BYTES_MAX) : word;
  let text = "";
  for (const byte of shown) {
    text +=
      escapes.get(byte) ??
      (byte >= 0x20 && byte < 0x7f
        ? String.fromCharCode(byte)
        : `\\x${byte.toString(16).padStart(2, "0")}`);
  }
  return more > 0 ? `"${text}... (${more} more bytes)"` : `"${text}"`;
}

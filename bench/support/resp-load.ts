/**
 * Runs transactions over RESP from many connections, without pipelining. Each transaction reads two
 * keys and then writes them.
 *
 *   CronosDB  BEGIN, GET, GET, SET, SET, COMMIT
 *   Redis     WATCH both keys, GET, GET, then MULTI, SET, SET, EXEC
 *
 * Every connection uses different keys, so any conflict is spurious.
 */
import { connect } from "node:net";
import type { Socket } from "node:net";
import { once } from "node:events";
import type { Measurements } from "./figures.ts";

const keysPerConnection = 30_000;
const value = "x".repeat(64);

export interface TransactionLoad {
  readonly port: number;
  readonly connections: number;
  readonly durationMs: number;
}

export type Dialect = "cronosdb" | "redis";

/** Runs transactions for `durationMs`. Conflicts are counted and not retried. */
export async function runTransactions(
  load: TransactionLoad,
  dialect: Dialect,
): Promise<Measurements> {
  const clients = await Promise.all(
    Array.from({ length: load.connections }, () => RespClient.connect(load.port)),
  );
  const counts = { committed: 0, conflicts: 0 };
  const start = performance.now();
  const run = async (client: RespClient, number: number): Promise<void> => {
    while (performance.now() - start < load.durationMs) {
      const a = keyOf(number);
      const b = keyOf(number);
      let last = "";
      for (const command of commandsOf(dialect, a, b)) last = await client.call(command);
      if (last.startsWith("-NOT_COMMITTED") || last.startsWith("*-1")) counts.conflicts++;
      else if (last.startsWith("-")) throw new Error(last);
      else counts.committed++;
    }
  };
  await Promise.all(clients.map(run));
  const seconds = (performance.now() - start) / 1000;
  for (const client of clients) client.close();
  return { perSecond: counts.committed / seconds, conflicts: counts.conflicts };
}

function keyOf(connection: number): string {
  return `tx:${connection}:${Math.floor(Math.random() * keysPerConnection)}`;
}

function commandsOf(dialect: Dialect, a: string, b: string): readonly string[] {
  const reads = [encodeRespCommand("GET", a), encodeRespCommand("GET", b)];
  const writes = [encodeRespCommand("SET", a, value), encodeRespCommand("SET", b, value)];
  if (dialect === "cronosdb")
    return [encodeRespCommand("BEGIN"), ...reads, ...writes, encodeRespCommand("COMMIT")];
  return [
    encodeRespCommand("WATCH", a, b),
    ...reads,
    encodeRespCommand("MULTI"),
    ...writes,
    encodeRespCommand("EXEC"),
  ];
}

export function encodeRespCommand(...words: readonly string[]): string {
  return `*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join("")}`;
}

/** A minimal RESP client that has one command or pipeline in flight at a time. */
export class RespClient {
  readonly #socket: Socket;
  #received = "";
  #onReply: ((reply: string) => void) | undefined;

  private constructor(socket: Socket) {
    this.#socket = socket;
    socket.on("data", (chunk: Buffer) => {
      const text = this.#received + chunk.toString("latin1");
      let start = 0;
      for (let end = replyEnd(text, 0); end >= 0; end = replyEnd(text, start)) {
        this.#onReply?.(text.slice(start, end));
        start = end;
      }
      this.#received = text.slice(start);
    });
  }

  static async connect(port: number): Promise<RespClient> {
    const socket = connect({ port, host: "127.0.0.1", noDelay: true });
    await once(socket, "connect");
    return new RespClient(socket);
  }

  call(command: string): Promise<string> {
    return new Promise((resolve) => {
      this.#onReply = resolve;
      this.#socket.write(command);
    });
  }

  pipeline(commands: readonly string[]): Promise<string[]> {
    const replies: string[] = [];
    if (commands.length === 0) return Promise.resolve(replies);
    return new Promise((resolve) => {
      this.#onReply = (reply) => {
        if (replies.push(reply) === commands.length) resolve(replies);
      };
      this.#socket.write(commands.join(""));
    });
  }

  close(): void {
    this.#socket.destroy();
  }
}

/** Returns the end offset of the reply at `start`, or -1 if the reply is incomplete. */
function replyEnd(text: string, start: number): number {
  const line = text.indexOf("\r\n", start);
  if (line < 0) return -1;
  const next = line + 2;
  const type = text[start];
  const length = Number(text.slice(start + 1, line));
  if (type === "$" && length >= 0) return next + length + 2 <= text.length ? next + length + 2 : -1;
  if (type !== "*" || length < 0) return next;
  let end = next;
  for (let item = 0; item < length && end >= 0; item++) end = replyEnd(text, end);
  return end;
}

/**
 * A beanstalkd client for the subset of the text protocol that the benchmark needs. The full
 * protocol is described in beanstalkd's protocol.txt.
 *
 *   use <tube>                                     USING <tube>
 *   watch <tube>                                   WATCHING <count>
 *   put <priority> <delay> <ttr> <bytes>, <body>   INSERTED <id>
 *   reserve, reserve-with-timeout <seconds>        RESERVED <id> <bytes>, <body> | TIMED_OUT
 *   delete <id>                                    DELETED
 *
 * Replies arrive in command order, so commands are pipelined: all commands of one tick are sent in
 * one write. A reserve without a timeout blocks all later commands until a job is available.
 */
import { connect } from "node:net";
import type { Socket } from "node:net";
import { once } from "node:events";

const lineEnd = "\r\n";
const priority = 0;
/** The number of seconds that a job may stay reserved before it is released to other workers. */
const timeToRun = 120;

export interface ReservedJob {
  readonly id: string;
  readonly body: string;
}

/** A reply: the words of its status line, and the job body if it has one. */
interface Reply {
  readonly words: readonly string[];
  readonly body: string;
}

interface Waiting {
  /** The accepted first words of the reply. Any other reply is an error. */
  readonly expected: readonly string[];
  readonly command: string;
  resolve(answer: Reply): void;
  reject(error: Error): void;
}

export class BeanstalkdConnection {
  readonly #socket: Socket;
  readonly #closed: Promise<void>;
  #waiting: Waiting[] = [];
  #outgoing = "";
  #received: Buffer = Buffer.alloc(0);

  private constructor(socket: Socket) {
    this.#socket = socket;
    this.#closed = new Promise((resolve) => socket.once("close", () => resolve()));
    socket.on("data", (chunk: Buffer) => this.#read(chunk));
    // A "close" event follows every error and rejects the pending commands.
    socket.on("error", () => undefined);
    socket.once("close", () => this.#failAll());
  }

  static async connect(port: number): Promise<BeanstalkdConnection> {
    const socket = connect({ port, host: "127.0.0.1", noDelay: true });
    await once(socket, "connect");
    return new BeanstalkdConnection(socket);
  }

  /** Selects the tube that this connection puts jobs into. */
  async use(tube: string): Promise<void> {
    await this.#send(`use ${tube}`, ["USING"]);
  }

  /** Adds a tube that this connection reserves jobs from. */
  async watch(tube: string): Promise<void> {
    await this.#send(`watch ${tube}`, ["WATCHING"]);
  }

  /** Stores a job that becomes ready after `delaySeconds`, and returns its id. */
  async put(body: string, delaySeconds: number): Promise<string> {
    const head = `put ${priority} ${delaySeconds} ${timeToRun} ${Buffer.byteLength(body)}`;
    const { words } = await this.#send(head, ["INSERTED"], body + lineEnd);
    return words[1] ?? "";
  }

  /** Reserves the next job. Returns undefined on a timeout or if close() is called meanwhile. */
  async reserve(timeoutSeconds?: number): Promise<ReservedJob | undefined> {
    const timed = `reserve-with-timeout ${timeoutSeconds}`;
    const command = timeoutSeconds === undefined ? "reserve" : timed;
    const { words, body } = await this.#send(command, ["RESERVED", "TIMED_OUT"]);
    return words[0] === "RESERVED" ? { id: words[1] ?? "", body } : undefined;
  }

  /** Deletes a finished job. */
  async delete(id: string): Promise<void> {
    await this.#send(`delete ${id}`, ["DELETED"]);
  }

  /** Waits for the pending replies, then disconnects. */
  async close(): Promise<void> {
    this.#flush();
    this.#socket.end();
    await this.#closed;
  }

  #send(command: string, expected: readonly string[], body = ""): Promise<Reply> {
    return new Promise((resolve, reject) => {
      if (!this.#socket.writable) return reject(new Error(`${command}: disconnected`));
      this.#waiting.push({ expected, command, resolve, reject });
      if (this.#outgoing === "") queueMicrotask(() => this.#flush());
      this.#outgoing += command + lineEnd + body;
    });
  }

  #flush(): void {
    if (this.#outgoing === "") return;
    this.#socket.write(this.#outgoing);
    this.#outgoing = "";
  }

  #read(chunk: Buffer): void {
    const bytes = this.#received.length === 0 ? chunk : Buffer.concat([this.#received, chunk]);
    let at = 0;
    for (let end = bytes.indexOf(lineEnd); end >= 0; end = bytes.indexOf(lineEnd, at)) {
      const words = bytes.toString("latin1", at, end).split(" ");
      const bodyAt = end + lineEnd.length;
      const bodyEnd = bodyAt + (words[0] === "RESERVED" ? Number(words[2]) : -lineEnd.length);
      if (bodyEnd + lineEnd.length > bytes.length) break;
      this.#handleReply({ words, body: bytes.toString("utf8", bodyAt, bodyEnd) });
      at = bodyEnd + lineEnd.length;
    }
    this.#received = bytes.subarray(at);
  }

  #handleReply(answer: Reply): void {
    const waiting = this.#waiting.shift();
    if (waiting === undefined) return;
    const { expected, command } = waiting;
    if (expected.includes(answer.words[0] ?? "")) waiting.resolve(answer);
    else waiting.reject(new Error(`${command}: ${answer.words.join(" ")}`));
  }

  #failAll(): void {
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const { command, reject } of waiting) reject(new Error(`${command}: disconnected`));
  }
}

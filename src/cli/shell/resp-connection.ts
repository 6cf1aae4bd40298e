/**
 * A connection of RESP3, for the commands that HTTP cannot carry. Its replies are the same JSON as
 * those of HTTP. It also takes pushes, which the link of the imports does not.
 */
import { once } from "node:events";
import { connect, isIP } from "node:net";
import type { Socket } from "node:net";
import { jsonReply } from "../../protocols/resp/json-reply.ts";
import type { JsonReply } from "../../protocols/resp/json-reply.ts";
import { CONNECT_MS_MAX, KEEP_ALIVE_MS, NoConnection, reasonOf } from "../no-connection.ts";
import { Refusal, wrongUse } from "./failures.ts";
import type { Login } from "../http-target.ts";
import { ReplyFrames } from "./reply-frames.ts";

export interface RespAddress {
  readonly host: string;
  readonly port: number;
  readonly isTls: boolean;
}

export interface RespStart extends RespAddress {
  readonly login: Login | undefined;
  readonly namespace: string | undefined;
}

const [ERROR, PUSH] = [0x2d, 0x3e];

/** Documents would be BSON otherwise. */
const asOverHttp = [
  ["reply_type", "json"],
  ["input_type", "json"],
  ["object_id_format", "hex"],
] as const;

export class RespConnection {
  readonly #socket: Socket;
  readonly #shown: string;
  readonly #frames = new ReplyFrames();
  /** Whole replies that nobody has taken. While there are some, the socket is not read. */
  #arrived: Buffer[] = [];
  #lost: string | undefined;
  #wake = (): void => {};

  private constructor(socket: Socket, shown: string) {
    this.#socket = socket;
    this.#shown = shown;
    socket.setNoDelay(true).setKeepAlive(true, KEEP_ALIVE_MS);
    socket.on("data", (part: Buffer) => this.#receive(part));
    socket.on("error", (error) => this.#lose(reasonOf(error)));
    socket.on("close", () => this.#lose("the server has closed it"));
  }

  /** Logged in and in its namespace. Throws NoConnection, Refusal and the signal's reason. */
  static async open(start: RespStart, signal: AbortSignal): Promise<RespConnection> {
    const { host, port, isTls, login, namespace } = start;
    const tls = isTls ? await import("node:tls") : undefined;
    const name = isIP(host) === 0 ? { servername: host } : {};
    const socket = tls?.connect({ host, port, ...name }) ?? connect({ host, port });
    const connection = new RespConnection(socket, `${host}:${port}`);
    const timer = setTimeout(() => socket.destroy(new Error("no answer")), CONNECT_MS_MAX);
    try {
      await once(socket, isTls ? "secureConnect" : "connect", { signal }).catch((error) => {
        signal.throwIfAborted();
        const told = `No Redis protocol at ${host}:${port}: ${reasonOf(error)}`;
        throw new NoConnection(`${told}; set its address with --resp`);
      });
      const auth = login === undefined ? [] : ["AUTH", login.user, login.password];
      await connection.ask(["HELLO", "3", ...auth, "SETNAME", "shell"], signal);
      if (namespace !== undefined) await connection.ask(["NAMESPACE", "USE", namespace], signal);
      for (const attribute of asOverHttp) {
        await connection.ask(["SESSION.ATTRIBUTE", "SET", ...attribute], signal).catch((error) => {
          // A user who may not say so can still do the rest.
          if (!(error instanceof Refusal)) throw error;
        });
      }
      return connection;
    } catch (error) {
      connection.close();
      const needsTls = error instanceof Refusal && error.message.includes("accepts TLS only");
      throw needsTls
        ? wrongUse(`${host}:${port} accepts TLS only: use an https:// URL`)
        : error;
    } finally {
      clearTimeout(timer);
    }
  }

  get isOpen(): boolean {
    return this.#lost === undefined;
  }

  /** The reply; pushes before it go to `onPush`. An error reply is thrown as a Refusal. */
  async ask(
    command: readonly (Buffer | string)[],
    signal: AbortSignal,
    onPush?: (push: JsonReply) => Promise<void>,
  ): Promise<JsonReply> {
    this.send(command);
    for (;;) {
      const frame = await this.#take(signal);
      if (frame[0] !== PUSH) return replyOf(frame);
      await onPush?.(replyOf(frame));
    }
  }

  send(command: readonly (Buffer | string)[]): void {
    const words = command.flatMap((word) => [`$${Buffer.byteLength(word)}\r\n`, word, "\r\n"]);
    const parts = [`*${command.length}\r\n`, ...words].map((part) => Buffer.from(part));
    this.#socket.write(Buffer.concat(parts));
  }

  /** The next reply or push. */
  async next(signal: AbortSignal): Promise<JsonReply> {
    return replyOf(await this.#take(signal));
  }

  close(): void {
    this.#lose("it was closed");
  }

  /** An abort closes the connection: the reply would come later, as that of another command. */
  async #take(signal: AbortSignal): Promise<Buffer> {
    const close = (): void => this.close();
    signal.addEventListener("abort", close);
    try {
      for (;;) {
        if (signal.aborted) close();
        signal.throwIfAborted();
        const frame = this.#arrived.shift();
        if (this.#arrived.length === 0) this.#socket.resume();
        if (frame !== undefined) return frame;
        if (this.#lost !== undefined) {
          throw new NoConnection(`The connection to ${this.#shown} is lost: ${this.#lost}`);
        }
        await new Promise<void>((resolve) => (this.#wake = resolve));
      }
    } finally {
      signal.removeEventListener("abort", close);
    }
  }

  #receive(part: Buffer): void {
    try {
      this.#arrived = this.#arrived.concat(this.#frames.add(part));
    } catch (error) {
      this.#lose(reasonOf(error));
    }
    if (this.#arrived.length > 0) this.#socket.pause();
    this.#wake();
  }

  #lose(reason: string): void {
    this.#lost ??= reason;
    this.#socket.destroy();
    this.#wake();
  }
}

function replyOf(frame: Buffer): JsonReply {
  if (frame[0] === ERROR) throw new Refusal(frame.toString("utf8", 1, frame.length - 2));
  return jsonReply(frame);
}

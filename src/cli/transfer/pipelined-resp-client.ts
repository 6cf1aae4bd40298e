/** The RESP client for all `cronosdb` commands. It supports pipelining. */
import { once } from "node:events";
import { connect, isIP } from "node:net";
import type { Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { CronosError } from "../../base/errors.ts";
import {
  CONNECT_MS_MAX,
  KEEP_ALIVE_MS,
  ConnectionError,
  describeConnectionError,
} from "../connection-error.ts";
import { RespReplyParser, RespError } from "../resp-reply-parser.ts";
import type { RespReply } from "../resp-reply-parser.ts";
import { parseRateLimitWaitMs } from "./rate-wait.ts";

export type RespCommand = readonly (string | Buffer | number)[];

export interface RespEndpoint {
  readonly host: string;
  readonly port: number;
  readonly isTls?: boolean;
  readonly user?: string | undefined;
  readonly password?: string | undefined;
}

interface LinkOptions {
  /** If true, replies are returned as raw bytes and must be read with take(). */
  readonly isRaw?: boolean;
  readonly signal?: AbortSignal;
}

export class PipelinedRespClient {
  readonly #socket: Socket;
  readonly #displayAddress: string;
  readonly #reader: RespReplyParser;
  /**
   * The replies that have not been consumed yet. The socket is paused while there are more than
   * expected.
   */
  readonly #arrived: RespReply[] = [];
  #expected = 0;
  #lost: string | undefined;
  #wake = (): void => {};

  private constructor(socket: Socket, shown: string, isRaw: boolean) {
    this.#socket = socket;
    this.#displayAddress = shown;
    this.#reader = new RespReplyParser({ isRaw });
    socket.setNoDelay(true).setKeepAlive(true, KEEP_ALIVE_MS);
    socket.on("data", (part: Buffer) => this.#receive(part));
    socket.on("error", (error) => this.close(describeConnectionError(error)));
    socket.on("close", () => this.close());
  }

  /** Connects and logs in. Throws ConnectionError or the signal's abort reason. */
  static async open(
    { host, port, isTls, user, password }: RespEndpoint,
    { isRaw = false, signal }: LinkOptions = {},
  ): Promise<PipelinedRespClient> {
    const tls = isTls === true ? await import("node:tls") : undefined;
    // Send a server name (SNI) only for host names, because TLS does not allow an IP address there.
    const name = isIP(host) === 0 ? { servername: host } : {};
    const socket = tls?.connect({ host, port, ...name }) ?? connect({ host, port });
    const link = new PipelinedRespClient(socket, `${host}:${port}`, isRaw);
    const timer = setTimeout(() => socket.destroy(new Error("no answer")), CONNECT_MS_MAX);
    try {
      await once(socket, tls === undefined ? "connect" : "secureConnect", { signal });
    } catch (error) {
      link.close();
      signal?.throwIfAborted();
      throw new ConnectionError(
        `No Redis protocol at ${host}:${port}: ${describeConnectionError(error)}`,
        error,
      );
    } finally {
      clearTimeout(timer);
    }
    if (password === undefined) return link;
    const login = user === undefined ? ["AUTH", password] : ["AUTH", user, password];
    await link.requestOrClose(login);
    return link;
  }

  get isOpen(): boolean {
    return this.#lost === undefined;
  }

  /** Sends one command and returns its reply. Throws if the reply is an error. */
  async request(command: RespCommand): Promise<RespReply> {
    const [reply = null] = await this.run([command]);
    if (!(reply instanceof RespError)) return reply;
    throw this.toError(reply);
  }

  /**
   * Runs a setup command and closes the connection if it fails, because an open socket would keep
   * the process alive.
   */
  async requestOrClose(command: RespCommand): Promise<void> {
    await this.request(command).catch((error: unknown) => {
      this.close();
      throw error;
    });
  }

  toError({ message }: RespError): CronosError {
    return new CronosError("INVALID_ARGUMENT", `${this.#displayAddress} answers ${message}`);
  }

  /**
   * Pipelines the commands and returns all replies, including errors. Calls must not overlap. If a
   * command hits a rate limit, it and all later commands are resent to preserve their order. A
   * transaction is resent from its MULTI.
   */
  async run(commands: readonly RespCommand[]): Promise<readonly RespReply[]> {
    const waitOf = (reply: RespReply | undefined): number | undefined => {
      return reply instanceof RespError ? parseRateLimitWaitMs(reply.message) : undefined;
    };
    let done: readonly RespReply[] = [];
    for (;;) {
      const sent = commands.slice(done.length);
      this.send(sent);
      const replies = await this.take(commands.length - done.length);
      const over = replies.findIndex((reply) => waitOf(reply) !== undefined);
      if (over === -1) return [...done, ...replies];
      const last = (word: string) => sent.slice(0, over).findLastIndex(([name]) => name === word);
      done = [...done, ...replies.slice(0, last("MULTI") > last("EXEC") ? last("MULTI") : over)];
      await sleep(waitOf(replies[over]));
    }
  }

  send(commands: readonly RespCommand[]): void {
    if (this.isOpen) this.#socket.write(Buffer.concat(commands.flatMap(encoded)));
  }

  /**
   * Returns the next `count` replies or push messages. Calls must not overlap. Throws
   * ConnectionError if the connection is lost.
   */
  async take(count: number): Promise<RespReply[]> {
    while (this.#arrived.length < count) {
      if (this.#lost !== undefined) {
        throw new ConnectionError(
          `The connection to ${this.#displayAddress} is lost: ${this.#lost}`,
        );
      }
      this.#expected = count;
      this.#socket.resume();
      await new Promise<void>((resolve) => (this.#wake = resolve));
    }
    this.#expected = 0;
    return this.#arrived.splice(0, count);
  }

  close(reason = "the connection was closed"): void {
    this.#lost ??= reason;
    this.#socket.destroy();
    this.#wake();
  }

  #receive(part: Buffer): void {
    try {
      for (const reply of this.#reader.add(part)) this.#arrived.push(reply);
    } catch (error) {
      this.close(describeConnectionError(error));
    }
    if (this.#arrived.length > this.#expected) this.#socket.pause();
    if (this.#arrived.length >= this.#expected) this.#wake();
  }
}

function encoded(command: RespCommand): Buffer[] {
  const parts = command.map((word) => (Buffer.isBuffer(word) ? word : Buffer.from(String(word))));
  const pieces = parts.flatMap((part) => {
    return [Buffer.from(`$${part.length}\r\n`), part, Buffer.from("\r\n")];
  });
  return [Buffer.from(`*${parts.length}\r\n`), ...pieces];
}

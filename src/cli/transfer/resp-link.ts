/** A connection to a server that speaks the Redis protocol; many commands are sent at a time. */
import { once } from "node:events";
import { connect as connectPlain, isIP } from "node:net";
import type { Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { connect as connectTls } from "node:tls";
import { CronosError } from "../../base/errors.ts";
import { isError } from "../../base/any-realm.ts";
import { rateWaitMs } from "./rate-wait.ts";

/** An error that the server answers with. */
export class RespError {
  readonly message: string;

  constructor(message: string) {
    this.message = message;
  }
}

export type RespReply = Buffer | string | number | null | RespError | readonly RespReply[];
export type RespCommand = readonly (string | Buffer | number)[];

export interface RespPlace {
  readonly host: string;
  readonly port: number;
  readonly isTls?: boolean;
  readonly user?: string | undefined;
  readonly password?: string | undefined;
}

const CONNECT_MS_MAX = 10_000;

class OpenList {
  readonly items: RespReply[] = [];
  readonly length: number;

  constructor(length: number) {
    this.length = length;
  }
}

export class RespLink {
  readonly #socket: Socket;
  readonly #shown: string;
  #waiting: ((replies: readonly RespReply[]) => void) | undefined;
  #fail: (error: unknown) => void = () => {};
  #expected = 0;
  #replies: RespReply[] = [];
  /** The lists that are being read, the outermost first. */
  readonly #open: OpenList[] = [];
  #needed = 0;
  #parts: Buffer[] = [];
  #bytes = 0;

  private constructor(socket: Socket, shown: string) {
    this.#socket = socket;
    this.#shown = shown;
    socket.on("data", (part: Buffer) => this.#receive(part));
    socket.on("error", (error) => this.#fail(this.#lost(error)));
    socket.on("close", () => this.#fail(this.#lost(new Error("the connection was closed"))));
  }

  static async open({ host, port, isTls, user, password }: RespPlace): Promise<RespLink> {
    const shown = `${host}:${port}`;
    const place = { host, port };
    // TLS does not allow an IP address as the server name.
    const name = isIP(host) === 0 ? { servername: host } : {};
    const socket = isTls === true ? connectTls({ ...place, ...name }) : connectPlain(place);
    try {
      const signal = AbortSignal.timeout(CONNECT_MS_MAX);
      await once(socket, isTls === true ? "secureConnect" : "connect", { signal });
    } catch (error) {
      socket.destroy();
      const reason = isError(error) ? error.message : String(error);
      throw new CronosError("UNAVAILABLE", `No Redis protocol at ${shown}: ${reason}`);
    }
    const link = new RespLink(socket, shown);
    if (password === undefined) return link;
    const login = user === undefined ? ["AUTH", password] : ["AUTH", user, password];
    await link.ask(login).catch((error: unknown) => {
      link.close();
      throw error;
    });
    return link;
  }

  /** The reply to one command. Throws if it is an error. */
  async ask(command: RespCommand): Promise<RespReply> {
    const [reply = null] = await this.run([command]);
    if (!(reply instanceof RespError)) return reply;
    throw this.refusal(reply);
  }

  refusal({ message }: RespError): CronosError {
    return new CronosError("INVALID_ARGUMENT", `${this.#shown} answers ${message}`);
  }

  /**
   * The replies to all commands, errors included. One call at a time. From the first that is over a
   * rate on, all are sent again, so that they take effect in their order.
   */
  async run(commands: readonly RespCommand[]): Promise<readonly RespReply[]> {
    const waitOf = (reply: RespReply | undefined): number | undefined => {
      return reply instanceof RespError ? rateWaitMs(reply.message) : undefined;
    };
    let done: readonly RespReply[] = [];
    for (;;) {
      const replies = await this.#send(commands.slice(done.length));
      const over = replies.findIndex((reply) => waitOf(reply) !== undefined);
      if (over === -1) return [...done, ...replies];
      done = [...done, ...replies.slice(0, over)];
      await sleep(waitOf(replies[over]));
    }
  }

  #send(commands: readonly RespCommand[]): Promise<readonly RespReply[]> {
    if (commands.length === 0) return Promise.resolve([]);
    return new Promise((resolve, reject) => {
      this.#expected = commands.length;
      this.#waiting = resolve;
      this.#fail = reject;
      if (this.#socket.destroyed) this.#fail(this.#lost(new Error("the connection was closed")));
      else this.#socket.write(Buffer.concat(commands.flatMap(encoded)));
    });
  }

  close(): void {
    this.#fail = () => {};
    this.#socket.destroy();
  }

  #receive(part: Buffer): void {
    this.#parts.push(part);
    this.#bytes += part.length;
    // A long text is not looked at again with each part.
    if (this.#bytes < this.#needed) return;
    const reader = { bytes: Buffer.concat(this.#parts), at: 0, needed: 0 };
    for (let item = readItem(reader); item !== undefined; item = readItem(reader)) this.#add(item);
    this.#needed = reader.needed - reader.at;
    const left = reader.bytes.subarray(reader.at);
    this.#parts = [left];
    this.#bytes = left.length;
    if (this.#replies.length < this.#expected) return;
    const replies = this.#replies;
    this.#replies = [];
    this.#waiting?.(replies);
  }

  /** Items are kept as they come, so that a long list is read only once. */
  #add(item: RespReply | OpenList): void {
    if (item instanceof OpenList) return void this.#open.push(item);
    let reply = item;
    for (let list = this.#open.at(-1); list !== undefined; list = this.#open.at(-1)) {
      if (list.items.push(reply) < list.length) return;
      reply = list.items;
      this.#open.pop();
    }
    this.#replies.push(reply);
  }

  #lost(error: Error): CronosError {
    return new CronosError("UNAVAILABLE", `${this.#shown} is lost: ${error.message}`);
  }
}

interface ReplyReader {
  readonly bytes: Buffer;
  at: number;
  /** Where the item ends at least, if it is not complete. */
  needed: number;
}

/** A reply that is no list, or the start of a list. Undefined: it is not complete. */
function readItem(reader: ReplyReader): RespReply | OpenList | undefined {
  const { bytes, at } = reader;
  const end = bytes.indexOf("\r\n", at);
  if (end < 0) return undefined;
  const text = bytes.toString("utf8", at + 1, end);
  const [kind, number] = [String.fromCharCode(bytes[at] ?? 0), Number(text)];
  const isWhole = Number.isInteger(number);
  const hasText = kind === "$" && isWhole && number >= 0;
  reader.needed = end + 2 + (hasText ? number + 2 : 0);
  if (reader.needed > bytes.length) return undefined;
  reader.at = reader.needed;
  if (hasText) return bytes.subarray(end + 2, end + 2 + number);
  if (kind === "+") return text;
  if (kind === "-") return new RespError(text);
  if (kind === ":") return number;
  if ((kind === "$" || kind === "*") && number < 0) return null;
  if (kind === "*" && isWhole) return number === 0 ? [] : new OpenList(number);
  return new RespError(`${text}, which is no reply of the Redis protocol`);
}

function encoded(command: RespCommand): Buffer[] {
  const parts = command.map((word) => (Buffer.isBuffer(word) ? word : Buffer.from(String(word))));
  const pieces = parts.flatMap((part) => {
    return [Buffer.from(`$${part.length}\r\n`), part, Buffer.from("\r\n")];
  });
  return [Buffer.from(`*${parts.length}\r\n`), ...pieces];
}

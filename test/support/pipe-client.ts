/** A RESP client on an in-process stream, which needs neither a port nor real time. */
import { Duplex } from "node:stream";
import type { RelayedConnection } from "../../src/protocols/open-port.ts";
import { encodeRespRequest } from "./resp-connection.ts";
import { readReplies } from "./resp-reader.ts";
import type { Reply } from "./resp-reader.ts";

/** A decoded reply. Errors start with "-", and `closedReply` means that the connection was lost. */
export type DecodedReply = string | undefined | readonly DecodedReply[];
export const closedReply = "-closed";

type Command = string | readonly string[];

export class PipeClient {
  /** The received messages that are not replies to a command. */
  readonly pushes: DecodedReply[] = [];
  /** The server's end of the connection. */
  readonly socket: RelayedConnection;
  isClosed = false;
  #received = "";
  readonly #waiting: ((reply: Reply | undefined, raw: string) => void)[] = [];
  #held: (() => void)[] | undefined;

  constructor(port: number) {
    const socket = new Duplex({
      read: () => {},
      write: (bytes: Buffer, _encoding, done) => {
        const take = (): void => {
          if (socket.destroyed) return done(new Error("The client has gone"));
          this.#take(bytes.toString("latin1"));
          done();
        };
        if (this.#held === undefined) take();
        else this.#held.push(take);
      },
    });
    const ends = { remoteAddress: "127.0.0.1", remotePort: 1, localAddress: "127.0.0.1" };
    const methods = { setKeepAlive: () => {}, destroySoon: () => void socket.destroy() };
    this.socket = Object.assign(socket, { ...ends, localPort: port, ...methods });
    socket.once("finish", () => socket.destroy()).once("close", () => this.#closed());
  }

  /** Sends a command and returns its reply. A command given as a string is split at spaces. */
  call(command: Command): Promise<DecodedReply> {
    return this.pipeline(command).then(([answer]) => answer);
  }

  /** Sends the commands in one write and returns their decoded replies. */
  async pipeline(...commands: readonly Command[]): Promise<DecodedReply[]> {
    const replies = await this.#send(commands);
    return replies.map(([reply]) => (reply === undefined ? closedReply : answerOf(reply)));
  }

  /** Sends the commands in one write and returns their replies without decoding them. */
  async raw(...commands: readonly Command[]): Promise<string[]> {
    return (await this.#send(commands)).map(([, raw]) => raw);
  }

  /** Stops reading replies until resume() is called. */
  pause(): void {
    this.#held ??= [];
  }

  resume(): void {
    const held = this.#held ?? [];
    this.#held = undefined;
    for (const take of held) take();
  }

  close(): void {
    this.socket.destroy();
    // Make pending writes fail, as on a real socket.
    this.resume();
  }

  #send(commands: readonly Command[]): Promise<(readonly [Reply | undefined, string])[]> {
    const replies = commands.map(() => {
      return new Promise<readonly [Reply | undefined, string]>((resolve) => {
        this.#waiting.push((...reply) => resolve(reply));
      });
    });
    if (this.isClosed) this.#closed();
    else this.socket.push(Buffer.from(commands.map(encodeRespRequest).join(""), "latin1"));
    return Promise.all(replies);
  }

  #take(text: string): void {
    this.#received += text;
    for (let end = endOf(this.#received, 0); end > 0; end = endOf(this.#received, 0)) {
      const raw = this.#received.slice(0, end);
      this.#received = this.#received.slice(end);
      const [reply] = readReplies(raw) as [Reply];
      const isPush = reply.type === "push" && !/^>3\r\n\$\d+\r\n\w*subscribe\r/.test(raw);
      const waiting = isPush ? undefined : this.#waiting.shift();
      if (waiting === undefined) this.pushes.push(answerOf(reply));
      else waiting(reply, raw);
    }
  }

  #closed(): void {
    this.isClosed = true;
    for (const waiting of this.#waiting.splice(0)) waiting(undefined, "");
  }
}

/** Returns the end offset of the reply at `start`, or -1 if the reply is incomplete. */
function endOf(text: string, start: number): number {
  const lineEnd = text.indexOf("\r\n", start);
  if (lineEnd < 0) return -1;
  const type = text.charAt(start);
  const count = Number(text.slice(start + 1, lineEnd));
  let at = lineEnd + 2;
  if ("$=".includes(type) && count >= 0) return at + count + 2 <= text.length ? at + count + 2 : -1;
  const items = "*~>".includes(type) ? count : type === "%" ? 2 * count : 0;
  for (let left = items; left > 0 && at >= 0; left--) at = endOf(text, at);
  return at;
}

function answerOf(reply: Reply): DecodedReply {
  if (reply.type === "null") return undefined;
  if ("items" in reply) return reply.items.map(answerOf);
  return reply.type === "error" ? `-${reply.text}` : reply.text;
}

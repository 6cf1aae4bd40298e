/**
 * A session of RESP3, for the commands that HTTP cannot carry. Its replies are the same JSON as
 * those of HTTP.
 */
import { jsonReply } from "../../protocols/resp/json-reply.ts";
import type { JsonReply } from "../../protocols/resp/json-reply.ts";
import type { Login } from "../http-target.ts";
import { CONNECT_MS_MAX, NoConnection } from "../no-connection.ts";
import { RespLink } from "../transfer/resp-link.ts";
import { Refusal, wrongUse } from "./failures.ts";

export interface RespAddress {
  readonly host: string;
  readonly port: number;
  readonly isTls: boolean;
}

export interface RespStart extends RespAddress {
  readonly login: Login | undefined;
  readonly namespace: string | undefined;
}

const ERROR = 0x2d;
const PUSH = 0x3e;

/** Documents would be BSON otherwise. */
const asOverHttp = [
  ["reply_type", "json"],
  ["input_type", "json"],
  ["object_id_format", "hex"],
] as const;

export class RespConnection {
  readonly #link: RespLink;

  private constructor(link: RespLink) {
    this.#link = link;
  }

  /** Logged in and in its namespace. Throws NoConnection, Refusal and the signal's reason. */
  static async open(start: RespStart, signal: AbortSignal): Promise<RespConnection> {
    const { host, port, login, namespace } = start;
    const link = await RespLink.open(start, { isRaw: true, signal }).catch((error: unknown) => {
      if (!(error instanceof NoConnection)) throw error;
      throw new NoConnection(`${error.message}; say where it is with --resp`);
    });
    const connection = new RespConnection(link);
    const timer = setTimeout(() => link.close("no answer"), CONNECT_MS_MAX);
    try {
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
      throw needsTls ? wrongUse(`${host}:${port} accepts TLS only: use an https:// URL`) : error;
    } finally {
      clearTimeout(timer);
    }
  }

  get isOpen(): boolean {
    return this.#link.isOpen;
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
    this.#link.send([command]);
  }

  /** The next reply or push. */
  async next(signal: AbortSignal): Promise<JsonReply> {
    return replyOf(await this.#take(signal));
  }

  close(): void {
    this.#link.close();
  }

  /** An abort closes the connection: the reply would come later, as that of another command. */
  async #take(signal: AbortSignal): Promise<Buffer> {
    const close = (): void => this.close();
    signal.addEventListener("abort", close);
    try {
      if (signal.aborted) close();
      const [frame] = await this.#link.take(1).finally(() => signal.throwIfAborted());
      return frame as Buffer;
    } finally {
      signal.removeEventListener("abort", close);
    }
  }
}

function replyOf(frame: Buffer): JsonReply {
  if (frame[0] === ERROR) throw new Refusal(frame.toString("utf8", 1, frame.length - 2));
  return jsonReply(frame);
}

/**
 * A RESP3 connection for commands that cannot run over HTTP. Replies are converted to the same JSON
 * that the HTTP interface returns.
 */
import { respReplyToJson } from "../../protocols/resp/json-reply.ts";
import type { JsonReply } from "../../protocols/resp/json-reply.ts";
import type { Login } from "../http-target.ts";
import { CONNECT_MS_MAX, ConnectionError } from "../connection-error.ts";
import { PipelinedRespClient } from "../transfer/pipelined-resp-client.ts";
import { ServerError, usageError } from "./failures.ts";

export interface RespAddress {
  readonly host: string;
  readonly port: number;
  readonly isTls: boolean;
}

export interface RespConnectOptions extends RespAddress {
  readonly login: Login | undefined;
  readonly namespace: string | undefined;
}

const ERROR = 0x2d;
const PUSH = 0x3e;

/** The session attributes that make documents use JSON, as over HTTP, instead of BSON. */
const jsonSessionAttributes = [
  ["reply_type", "json"],
  ["input_type", "json"],
  ["object_id_format", "hex"],
] as const;

export class RespConnection {
  readonly #link: PipelinedRespClient;

  private constructor(link: PipelinedRespClient) {
    this.#link = link;
  }

  /**
   * Connects, logs in and selects the namespace. Throws ConnectionError, ServerError or the
   * signal's abort reason.
   */
  static async open(start: RespConnectOptions, signal: AbortSignal): Promise<RespConnection> {
    const { host, port, login, namespace } = start;
    const link = await PipelinedRespClient.open(start, { isRaw: true, signal }).catch(
      (error: unknown) => {
        if (!(error instanceof ConnectionError)) throw error;
        throw new ConnectionError(`${error.message}; say where it is with --resp`);
      },
    );
    const connection = new RespConnection(link);
    const timer = setTimeout(() => link.close("no answer"), CONNECT_MS_MAX);
    try {
      const auth = login === undefined ? [] : ["AUTH", login.user, login.password];
      await connection.request(["HELLO", "3", ...auth, "SETNAME", "shell"], signal);
      if (namespace !== undefined)
        await connection.request(["NAMESPACE", "USE", namespace], signal);
      for (const attribute of jsonSessionAttributes) {
        await connection
          .request(["SESSION.ATTRIBUTE", "SET", ...attribute], signal)
          .catch((error) => {
            // Ignore error replies, so that a user who may not set attributes can still run other
            // commands.
            if (!(error instanceof ServerError)) throw error;
          });
      }
      return connection;
    } catch (error) {
      connection.close();
      const needsTls = error instanceof ServerError && error.message.includes("accepts TLS only");
      throw needsTls ? usageError(`${host}:${port} accepts TLS only: use an https:// URL`) : error;
    } finally {
      clearTimeout(timer);
    }
  }

  get isOpen(): boolean {
    return this.#link.isOpen;
  }

  /**
   * Sends a command and returns its reply. Earlier push messages go to `onPush`. An error reply is
   * thrown as a ServerError.
   */
  async request(
    command: readonly (Buffer | string)[],
    signal: AbortSignal,
    onPush?: (push: JsonReply) => Promise<void>,
  ): Promise<JsonReply> {
    this.send(command);
    for (;;) {
      const frame = await this.#readFrame(signal);
      if (frame[0] !== PUSH) return replyOf(frame);
      await onPush?.(replyOf(frame));
    }
  }

  send(command: readonly (Buffer | string)[]): void {
    this.#link.send([command]);
  }

  /** Returns the next reply or push message. */
  async next(signal: AbortSignal): Promise<JsonReply> {
    return replyOf(await this.#readFrame(signal));
  }

  close(): void {
    this.#link.close();
  }

  /**
   * Reads the next frame. An abort closes the connection, because a late reply would be mistaken
   * for the next command's reply.
   */
  async #readFrame(signal: AbortSignal): Promise<Buffer> {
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
  if (frame[0] === ERROR) throw new ServerError(frame.toString("utf8", 1, frame.length - 2));
  return respReplyToJson(frame);
}

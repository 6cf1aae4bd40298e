/** Sends permission test requests over RESP. */
import { once } from "node:events";
import { connect } from "node:net";
import type { Socket } from "node:net";
import { encodeRespRequest } from "../support/resp-connection.ts";
import { splitReplies } from "../support/resp-reader.ts";
import { onOneLine } from "./access-result.ts";
import type { AccessResult, AccessAttempt } from "./access-result.ts";
import type { Credentials } from "./users.ts";
import { password } from "./users.ts";

export interface RespRequest {
  readonly credentials: Credentials;
  readonly namespace: string;
  readonly words: readonly string[];
  /** Whether the command leaves the connection's state unchanged, so that it can be reused. */
  readonly isPlain: boolean;
}

/** A user's connection in a namespace. */
interface UserConnection {
  readonly socket: Socket;
  /** Whether the user was denied the namespace. All requests then count as refused. */
  readonly isKeptOut: boolean;
}

export class RespRequester {
  readonly #port: number;
  /** Unused connections, by user and namespace. */
  readonly #idle = new Map<string, UserConnection[]>();

  constructor(port: number) {
    this.#port = port;
  }

  async ask({ credentials, namespace, words, isPlain }: RespRequest): Promise<AccessAttempt> {
    const name = credentials.kind === "password" ? credentials.name : credentials.kind;
    const idle = this.#idle.get(`${name} ${namespace}`) ?? [];
    this.#idle.set(`${name} ${namespace}`, idle);
    const known = idle.pop();
    const isOpen = known !== undefined && !known.socket.destroyed;
    const line = isOpen ? known : await this.#open(credentials, namespace);
    const [reply = "(closed)"] = await converse(line.socket, [words]);
    const outcome = line.isKeptOut ? "refused" : outcomeOf(reply);
    if (outcome !== "allowed" || isPlain) idle.push(line);
    else line.socket.destroy();
    return { outcome, text: onOneLine(reply), request: words.join(" ") };
  }

  close(): void {
    for (const { socket } of [...this.#idle.values()].flat()) socket.destroy();
    this.#idle.clear();
  }

  async #open(credentials: Credentials, namespace: string): Promise<UserConnection> {
    const socket = connect({ port: this.#port, host: "127.0.0.1", noDelay: true });
    socket.setEncoding("latin1");
    await once(socket, "connect");
    const replies = await converse(socket, [
      ...(credentials.kind === "password" ? [["AUTH", credentials.name, password]] : []),
      ...(namespace === "global" ? [] : [["NAMESPACE", "USE", namespace]]),
    ]);
    return { socket, isKeptOut: replies.some((reply) => reply.startsWith("-NOPERM")) };
  }
}

/** Sends commands and returns their replies, or fewer if the server closes the connection. */
function converse(
  socket: Socket,
  commands: readonly (readonly string[])[],
): Promise<readonly string[]> {
  if (commands.length === 0) return Promise.resolve([]);
  return new Promise((resolve) => {
    let received = "";
    let replies: readonly string[] = [];
    const end = (): void => {
      socket.off("data", take).off("close", end);
      resolve(replies);
    };
    const take = (text: string): void => {
      received += text;
      replies = wholeReplies(received) ?? replies;
      if (replies.length >= commands.length) end();
    };
    socket.on("data", take).on("close", end);
    socket.write(commands.map((each) => encodeRespRequest(each)).join(""));
  });
}

/** Splits the received data into replies, or returns undefined if the last one is incomplete. */
function wholeReplies(received: string): readonly string[] | undefined {
  try {
    return splitReplies(received);
  } catch {
    return undefined;
  }
}

function outcomeOf(reply: string): AccessResult["outcome"] {
  if (/^-(?:NOAUTH|EXECABORT .*Authentication required)/.test(reply)) return "unknown user";
  if (/^-(?:NOPERM|EXECABORT .*no permissions)/.test(reply)) return "refused";
  const isMalformed = /^-.*(?:wrong number|syntax error|unknown (?:sub)?command|Invalid)/i;
  return isMalformed.test(reply) ? "malformed" : "allowed";
}

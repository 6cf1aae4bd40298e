/** A simulated client as a connection for the histories of test/isolation. */
import { NotDone } from "../isolation/random-history.ts";
import type { Connection } from "../isolation/random-history.ts";
import { closed } from "../support/pipe-client.ts";
import type { Answer, PipeClient } from "../support/pipe-client.ts";
import { mapNamespaces } from "../support/sharded-maps.ts";
import { isError } from "./bank.ts";

export const moreLists = mapNamespaces.map((name) => `list:${name}`);
/** Errors that promise that nothing was done. */
const notDone =
  /^-(?:NOT_COMMITTED |.*Run it again|TRYAGAIN .*(?:nothing was done|is not running))/i;

/** Keeps the lists that are named after a namespace in its ordered map. */
export class ListConnection implements Connection {
  readonly #client: PipeClient;
  /** Since MULTI: which of the replies of EXEC are asked for. */
  #asked: boolean[] = [];

  constructor(client: PipeClient) {
    this.#client = client;
  }

  async call(name: string, ...args: string[]): Promise<unknown> {
    const [key = "", value] = args;
    const inMap = value === undefined ? "ZGET list" : `ZMUTATE list ${value} APPEND_IF_FITS`;
    const isInMap = moreLists.includes(key);
    const asked = this.#asked;
    if (name === "MULTI") this.#asked = [];
    else if (name !== "EXEC") asked.push(...(isInMap ? [false, true, false] : [true]));
    const commands = isInMap
      ? [`NAMESPACE USE ${key.slice("list:".length)}`, inMap, "NAMESPACE USE global"]
      : [[name, ...args]];
    const answers = await this.#client.pipeline(...commands);
    const answer = answers[isInMap ? 1 : 0];
    if (!Array.isArray(answer)) return checked(answer);
    // EXEC must not do a part.
    if (answer.some(isError)) throw replyError(`EXEC answered ${String(answer)}`);
    return answer.filter((_, at) => asked[at]);
  }
}

function checked(answer: Answer): Answer {
  if (!isError(answer)) return answer;
  if (answer === closed) throw new Error("Connection is closed");
  throw notDone.test(String(answer)) ? new NotDone() : replyError(String(answer).slice(1));
}

function replyError(message: string): Error {
  return Object.assign(new Error(message), { name: "ReplyError" });
}

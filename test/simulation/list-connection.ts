/** A simulated client as a connection for the histories of test/isolation. */
import { must } from "../../src/base/assert.ts";
import { NotDone } from "../isolation/random-history.ts";
import type { Connection } from "../isolation/random-history.ts";
import { closed } from "../support/pipe-client.ts";
import type { Answer, PipeClient } from "../support/pipe-client.ts";
import { mapNamespaces } from "../support/sharded-maps.ts";
import { isError } from "./bank.ts";

export const moreLists = mapNamespaces.map((name) => `list:${name}`);
/** The ids of documents, which must exist, with their buckets. */
export const documentLists: ReadonlyMap<string, string> = new Map([
  ["list:d1", "divided"],
  ["list:d2", "divided"],
  ["list:d3", "divided"],
  ["list:d4", "whole"],
  ["list:d5", "moving"],
  ["list:d6", "moving"],
]);
/** Errors that promise that nothing was done. */
const notDone =
  /^-(?:NOT_COMMITTED |.*Run it again|TRYAGAIN .*(?:nothing was done|is not running))/i;

/** Keeps the lists that are named after a namespace in its ordered map, and some in documents. */
export class ListConnection implements Connection {
  readonly #client: PipeClient;
  /** Since MULTI: the keys of the replies of EXEC; undefined for those that are not asked for. */
  #asked: (string | undefined)[] = [];

  constructor(client: PipeClient) {
    this.#client = client;
  }

  async call(name: string, ...args: string[]): Promise<unknown> {
    const [key = "", value] = args;
    const inMap = value === undefined ? "ZGET list" : `ZMUTATE list ${value} APPEND_IF_FITS`;
    const isInMap = moreLists.includes(key);
    const asked = this.#asked;
    if (name === "MULTI") this.#asked = [];
    else if (name !== "EXEC") asked.push(...(isInMap ? [undefined, key, undefined] : [key]));
    const commands = isInMap
      ? [`NAMESPACE USE ${key.slice("list:".length)}`, inMap, "NAMESPACE USE global"]
      : [documentLists.has(key) ? documentCommand(key, value) : [name, ...args]];
    const answers = await this.#client.pipeline(...commands);
    const answer = answers[isInMap ? 1 : 0];
    if (name !== "EXEC" || !Array.isArray(answer)) return valueIn(key, checked(answer));
    // EXEC must not do a part.
    if (answer.some(isError)) throw replyError(`EXEC answered ${String(answer)}`);
    return asked.flatMap((each, at) => (each === undefined ? [] : [valueIn(each, answer[at])]));
  }
}

function documentCommand(_id: string, value: string | undefined): string[] {
  const target = [must(documentLists.get(_id)), JSON.stringify({ _id })];
  if (value === undefined) return ["BUCKET.QUERY", ...target];
  return ["BUCKET.UPDATE", ...target, JSON.stringify({ $push: { items: `<<${value}>>` } }), "ALL"];
}

/** The items of a document are marked, so that they are found in its BSON. */
function valueIn(key: string, answer: Answer): Answer {
  if (!documentLists.has(key)) return answer;
  return Array.from(String(answer).matchAll(/<<([\d.]+,)>>/g), ([, item]) => item).join("");
}

function checked(answer: Answer): Answer {
  if (!isError(answer)) return answer;
  if (answer === closed) throw new Error("Connection is closed");
  throw notDone.test(String(answer)) ? new NotDone() : replyError(String(answer).slice(1));
}

function replyError(message: string): Error {
  return Object.assign(new Error(message), { name: "ReplyError" });
}

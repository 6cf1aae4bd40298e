/** Adapts a simulated client to the Connection interface of the histories in test/isolation. */
import { must } from "../../src/base/assert.ts";
import { NotExecutedError } from "../isolation/random-history.ts";
import type { Connection } from "../isolation/random-history.ts";
import { closedReply } from "../support/pipe-client.ts";
import type { DecodedReply, PipeClient } from "../support/pipe-client.ts";
import { mapNamespaces } from "../support/sharded-maps.ts";
import { isError } from "./bank.ts";

export const mapListKeys = mapNamespaces.map((name) => `list:${name}`);
/** The lists stored in documents, as a map from _id to bucket. The documents must already exist. */
export const documentLists: ReadonlyMap<string, string> = new Map([
  ["list:d1", "divided"],
  ["list:d2", "divided"],
  ["list:d3", "divided"],
  ["list:d4", "whole"],
  ["list:d5", "moving"],
  ["list:d6", "moving"],
]);
/** Matches the errors which guarantee that the command had no effect. */
const notDone =
  /^-(?:NOT_COMMITTED |.*Run it again|TRYAGAIN .*(?:nothing was done|is not running))/i;

/** A connection that stores some lists in ordered maps and some in documents, instead of keys. */
export class ListConnection implements Connection {
  readonly #client: PipeClient;
  /** The key of each command queued since MULTI, or undefined if its reply is to be dropped. */
  #asked: (string | undefined)[] = [];

  constructor(client: PipeClient) {
    this.#client = client;
  }

  async call(name: string, ...args: string[]): Promise<unknown> {
    const [key = "", value] = args;
    const inMap = value === undefined ? "ZGET list" : `ZMUTATE list ${value} APPEND_IF_FITS`;
    const isInMap = mapListKeys.includes(key);
    const asked = this.#asked;
    if (name === "MULTI") this.#asked = [];
    else if (name !== "EXEC") asked.push(...(isInMap ? [undefined, key, undefined] : [key]));
    const commands = isInMap
      ? [`NAMESPACE USE ${key.slice("list:".length)}`, inMap, "NAMESPACE USE global"]
      : [documentLists.has(key) ? documentCommand(key, value) : [name, ...args]];
    const answers = await this.#client.pipeline(...commands);
    const answer = answers[isInMap ? 1 : 0];
    if (name !== "EXEC" || !Array.isArray(answer)) return valueIn(key, checked(answer));
    // EXEC must never succeed partially.
    if (answer.some(isError)) throw replyError(`EXEC answered ${String(answer)}`);
    return asked.flatMap((each, at) => (each === undefined ? [] : [valueIn(each, answer[at])]));
  }
}

function documentCommand(_id: string, value: string | undefined): string[] {
  const target = [must(documentLists.get(_id)), JSON.stringify({ _id })];
  if (value === undefined) return ["BUCKET.QUERY", ...target];
  return ["BUCKET.UPDATE", ...target, JSON.stringify({ $push: { items: `<<${value}>>` } }), "ALL"];
}

/** Extracts a list from a reply. Items in documents have markers that make them easy to find. */
function valueIn(key: string, answer: DecodedReply): DecodedReply {
  if (!documentLists.has(key)) return answer;
  return Array.from(String(answer).matchAll(/<<([\d.]+,)>>/g), ([, item]) => item).join("");
}

function checked(answer: DecodedReply): DecodedReply {
  if (!isError(answer)) return answer;
  if (answer === closedReply) throw new Error("Connection is closed");
  throw notDone.test(String(answer)) ? new NotExecutedError() : replyError(String(answer).slice(1));
}

function replyError(message: string): Error {
  return Object.assign(new Error(message), { name: "ReplyError" });
}
